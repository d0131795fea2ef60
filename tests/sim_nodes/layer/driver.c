#include "tests/sim_nodes/layer/driver.h"

#include <signal.h>

static int epoll;

/* The driver has a real thread for each client. To the world, they are one. */
static void enter(void)
{
    self = world->threads;
}

int64_t driver_begin(int64_t seed, int64_t preempt_one_in, int64_t preempt_max, int64_t socket_buffer)
{
    int fd = world_new((uint64_t)seed);

    world->now = US; /* sockets take the time 0 for none */
    world->preempt_one_in = (unsigned)preempt_one_in;
    world->preempt_max = preempt_max;
    world->socket_buffer = (size_t)socket_buffer;
    epoll = file_open(file_new(FILE_EPOLL));
    return fd;
}

/* No two calls return the same time, because the judges compare them. */
void driver_keep_writes_whole(void)
{
    world->keeps_writes_whole = true;
}

int64_t driver_now(void)
{
    return ++world->now;
}

int64_t driver_hash(void)
{
    return (int64_t)(world->hash >> 1);
}

int64_t driver_switches(void)
{
    return (int64_t)world->switches;
}

/* ---- processes ---- */

int64_t driver_new_process(int64_t host)
{
    struct process *p = &world->processes[world->processes_len];

    if (world->processes_len == PROCESSES)
        world_fail("too many processes");
    p->host = (uint16_t)host;
    p->random = world->seed << 24 ^ (uint64_t)host << 16 ^ world->hosts[host].starts++;
    p->random = random_next(&p->random);
    thread_new(p);
    return world->processes_len++;
}

void driver_started(int64_t process, int64_t pid)
{
    world->processes[process].pid = (pid_t)pid;
}

void driver_killed(int64_t process)
{
    process_end(&world->processes[process]);
}

void driver_signal(int64_t process, int64_t number)
{
    struct process *p = &world->processes[process];

    if (number == SIGSTOP || number == SIGCONT)
        p->is_frozen = number == SIGSTOP;
    else
        p->signals |= (uint64_t)1 << number;
    p->has_news = true;
}

int64_t driver_has_ended(int64_t process)
{
    return world->processes[process].has_ended;
}

/* ---- machines and the network ---- */

void driver_change_route(int64_t from, int64_t to, int64_t cuts, int64_t latency, int64_t loss_percent)
{
    struct route *r = &world->routes[from][to];

    r->cuts += (unsigned)cuts;
    r->latency += latency;
    r->loss_percent += (unsigned)loss_percent;
}

void driver_reset(int64_t from, int64_t to)
{
    for (struct process *p = world->processes; p < world->processes + world->processes_len; p++) {
        for (unsigned i = 0; p->host == from && i < p->files_len; i++) {
            struct file *s = p->files[i];

            if (s != NULL && s->kind == FILE_STREAM && s->peer != NULL && s->other.host == to)
                net_reset(s);
        }
    }
}

void driver_move_clock(int64_t host, int64_t by)
{
    world->hosts[host].wall += by;
}

void driver_set_uptime(int64_t host, int64_t uptime)
{
    world->hosts[host].uptime = uptime - world->now;
}

void driver_skip(int64_t time)
{
    world->now += time;
}

void driver_set_disk(int64_t host, int64_t is_full, int64_t fsync_time)
{
    world->hosts[host].disk_is_full = is_full;
    world->hosts[host].fsync_time = fsync_time;
}

void driver_set_free_space(int64_t host, int64_t bytes)
{
    world->hosts[host].free_space = (uint32_t)bytes;
}

void driver_let_syncs_fail(int64_t host, int64_t fail)
{
    world->hosts[host].syncs_fail = fail;
}

void driver_cut_power(int64_t host)
{
    world->hosts[host].power_cuts++;
}

/* ---- the sockets of clients ---- */

int64_t driver_connect(int64_t host, int64_t port, int64_t alias)
{
    struct file *s = file_new(FILE_STREAM);
    int fd;

    enter();
    fd = file_open(s);
    s->alias = (uint8_t)alias;
    net_connect(s, (struct place){(uint16_t)host, (uint16_t)port});
    return fd;
}

int64_t driver_send(int64_t fd, const void *data, int64_t len)
{
    enter();
    return net_send(file_of((int)fd), data, (size_t)len);
}

int64_t driver_receive(int64_t fd, void *to, int64_t room)
{
    enter();
    return net_receive(file_of((int)fd), to, (size_t)room);
}

void driver_shut_down(int64_t fd)
{
    enter();
    net_shut_down(file_of((int)fd));
}

void driver_close(int64_t fd)
{
    file_close(world->processes, (int)fd);
}

void driver_watch(int64_t fd, int64_t events)
{
    struct epoll_event interest = {(uint32_t)events, {.fd = (int)fd}};

    enter();
    (void)file_watch(epoll, EPOLL_CTL_DEL, (int)fd, NULL);
    if (events != 0)
        (void)file_watch(epoll, EPOLL_CTL_ADD, (int)fd, &interest);
}

int64_t driver_wait(int64_t until)
{
    struct epoll_event event;

    enter();
    if (file_wait(epoll, &event, 1, until) == 0)
        return 0;
    (void)file_watch(epoll, EPOLL_CTL_DEL, event.data.fd, NULL);
    return event.data.fd;
}
