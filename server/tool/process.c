#include "server/tool/process.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/base/process/dry_run.h"
#include "server/base/process/libc_gaps.h"
#include "server/base/process/process_sockets.h"
#include "server/options/options.h"
#include "server/tool/inherit.h"

enum { FILE_BYTES_MAX = 4 << 20 };

/* ---- reading /proc ---- */

static void name_file(pid_t pid, const char *which, char path[64])
{
    snprintf(path, 64, "/proc/%d/%s", (int)pid, which);
}

static bool read_link(pid_t pid, const char *which, char to[PATH_MAX])
{
    char path[64];
    ssize_t len;

    name_file(pid, which, path);
    if ((len = readlink(path, to, PATH_MAX - 1)) < 0)
        return false;
    to[len] = '\0';
    return true;
}

/* Reads a whole file and adds a zero byte. Returns NULL if the file cannot be read. */
static char *read_whole(pid_t pid, const char *which, size_t *len)
{
    char path[64], *bytes = malloc(FILE_BYTES_MAX + 1);
    FILE *file;

    name_file(pid, which, path);
    if (bytes == NULL || (file = fopen(path, "re")) == NULL) {
        free(bytes);
        return NULL;
    }
    *len = fread(bytes, 1, FILE_BYTES_MAX, file);
    fclose(file);
    bytes[*len] = '\0';
    return bytes;
}

static char **list_for(const char *bytes, size_t len)
{
    size_t words = 1;

    for (size_t i = 0; i < len; i++)
        words += bytes[i] == '\0';
    return calloc(words, sizeof(char *));
}

/* Converts words that end with zero bytes to a list that ends with NULL. */
static char **split(char *bytes, size_t len)
{
    char **list = list_for(bytes, len), **next = list;

    for (size_t i = 0; list != NULL && i < len; i += strlen(bytes + i) + 1)
        *next++ = bytes + i;
    return list;
}

/* ---- its command line ---- */

/* Returns true if the word names an option that contains a secret. *joined is true if the word also contains
 * the value. */
static bool names_secret(const char *word, bool *joined)
{
    char name[64];
    size_t len = strcspn(word, "= \t");

    *joined = word[len] != '\0';
    if (strncmp(word, "--", 2) != 0 || len - 2 >= sizeof name)
        return false;
    memcpy(name, word + 2, len - 2);
    name[len - 2] = '\0';
    return options_is_secret(name);
}

/* A node overwrites the passwords on its command line. A star remains of each, and zero bytes that look like
 * empty words. This function puts back the password that the tool itself uses for this node. */
static const char *put_back_password(char **argv, const char *password)
{
    char **to = argv;

    for (char **from = argv; *from != NULL;) {
        bool joined, secret = names_secret(*from, &joined);

        *to++ = *from++;
        if (!secret || (!joined && *from == NULL))
            continue;
        if (joined || password == NULL || strcmp(to[-1], "--requirepass") != 0)
            return "a password is hidden on its command line";
        *to++ = (char *)password;
        for (from++; *from != NULL && **from == '\0';)
            from++;
    }
    *to = NULL;
    return NULL;
}

/* Makes the path of the configuration file absolute. Returns an error text if a path is relative, because the
 * node may have changed its folder since the start: see the option `dir`. */
static const char *settle_paths(char **argv, const char *config)
{
    for (char **word = argv + 1; argv[0] != NULL && *word != NULL && (*word)[0] != '-'; word++) {
        bool is_last = word[1] == NULL || word[1][0] == '-'; /* `config` is the last of the files */

        if ((*word)[0] == '/' || strcmp(*word, "redis-server") == 0 || strcmp(*word, "valkey-server") == 0)
            continue;
        if (config[0] != '/' || !is_last)
            return "its configuration has a relative path";
        *word = (char *)config;
    }
    for (char **word = argv; *word != NULL; word++) {
        if (strcmp(*word, "--dir") == 0 && word[1] != NULL && word[1][0] != '/')
            return "its option dir has a relative path";
    }
    return argv[1] != NULL && strcmp(argv[1], "-") == 0 ? "its configuration came from standard input" : NULL;
}

/* ---- collecting everything ---- */

static bool has_manager(char **env)
{
    while (*env != NULL && strncmp(*env, "INVOCATION_ID=", 14) != 0)
        env++;
    return *env != NULL;
}

static bool is_child_of_init(pid_t pid)
{
    size_t len;
    char *status = read_whole(pid, "status", &len), *line = status != NULL ? strstr(status, "\nPPid:") : NULL;
    bool is = line != NULL && atoi(line + 6) == 1;

    free(status);
    return is;
}

/* Nodes in containers and on other machines can have the same process id as a process here. But only the node
 * itself has the other end of this connection. */
static bool is_here(const struct node *node, pid_t pid)
{
    return node->path != NULL ? process_has_unix_socket(pid, node->path)
                              : process_has_port(pid, 0, node->own_port);
}

static const char *look(struct process *p, const struct node *node, const char *config, const char *password)
{
    static const char gone[] = " (deleted)";
    size_t len, env_len;
    const char *why;
    char *end;

    if (!is_here(node, p->pid) || (p->words = read_whole(p->pid, "cmdline", &len)) == NULL || len == 0 ||
        (p->environment = read_whole(p->pid, "environ", &env_len)) == NULL ||
        !read_link(p->pid, "exe", p->program))
        return "it belongs to another user, or runs on another machine or in a container";
    if ((p->argv = split(p->words, len)) == NULL || (p->env = split(p->environment, env_len)) == NULL)
        return "out of memory";
    end = p->program + strlen(p->program) - (sizeof gone - 1);
    if (end > p->program && strcmp(end, gone) == 0) /* the program file was replaced by a newer one */
        *end = '\0';
    if (access(p->program, X_OK) != 0)
        return "its program file does not exist any more";
    if (p->pid == 1)
        return "its container ends with it";
    if (has_manager(p->env) && is_child_of_init(p->pid))
        return "systemd runs it";
    why = put_back_password(p->argv, password);
    return why != NULL ? why : settle_paths(p->argv, config);
}

/* If the option `user` is set, root has started the node. */
static bool has_user(const struct node *node)
{
    redisReply *reply = redisCommand(node->link, "CONFIG GET user");
    bool has = reply != NULL && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
               reply->element[1]->len > 0;

    freeReplyObject(reply);
    return has;
}

const char *process_note(struct process *p, const struct node *node, pid_t pid, const char *config,
                         const char *password)
{
    *p = (struct process){.pid = pid, .stays_root = has_user(node), .tool = -1};
    return look(p, node, config, password);
}

void process_forget(struct process *p)
{
    free(p->argv);
    free(p->env);
    free(p->words);
    free(p->environment);
    if (p->tool >= 0)
        close(p->tool);
    *p = (struct process){.tool = -1};
}

bool process_has_ended(pid_t pid)
{
    size_t len;
    char *stat, *state;
    bool ended;

    if (kill(pid, 0) != 0 && errno == ESRCH)
        return true;
    /* "pid (name) Z ...": the process has ended, but its parent has not noticed yet */
    stat = read_whole(pid, "stat", &len);
    state = stat != NULL ? strrchr(stat, ')') : NULL;
    ended = state != NULL && state[1] == ' ' && state[2] == 'Z';
    free(stat);
    return ended;
}

/* ---- the new process ---- */

static void take_output(pid_t node, int which)
{
    char path[64];
    int fd;

    snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)node, which);
    if ((fd = open(path, O_WRONLY | O_APPEND | O_NOCTTY)) < 0)
        fd = open("/dev/null", O_WRONLY);
    dup2(fd, which);
}

/* Runs in a child, which becomes the new node. `tool` gets a line if the node could not start, or an empty
 * one. Then the child waits for a byte from there. */
static void wait_and_start(const struct process *p, int tool)
{
    enum { TOOL = STDERR_FILENO + 1 };
    const struct program program = {p->program, p->argv, p->env, -1};
    char fault[FAULT_MAX] = "", byte;
    const char *missing;

    dup2(open("/dev/null", O_RDWR), STDIN_FILENO);
    take_output(p->pid, STDOUT_FILENO);
    take_output(p->pid, STDERR_FILENO);
    dup2(tool, TOOL);
    /* other programs may wait until these files are closed. They wait for this program, not for the node */
    close_range(TOOL + 1, ~0U, 0);
    setsid();                 /* the node must continue to run when this program ends */
    if (!has_manager(p->env)) /* systemd may end the group when the old process has ended */
        inherit_group(p->pid);
    if ((missing = inherit_from(p->pid, p->stays_root)) != NULL)
        snprintf(fault, sizeof fault, "%s", missing);
    else if (dry_run(&program, p->pid, fault, sizeof fault))
        fault[0] = '\0';
    if (write(TOOL, fault, sizeof fault) == sizeof fault && read(TOOL, &byte, 1) == 1) {
        close(TOOL);
        execve(p->program, p->argv, p->env);
    }
    _exit(127);
}

bool process_prepare(struct process *p, char fault[FAULT_MAX])
{
    int ends[2];

    snprintf(fault, FAULT_MAX, "the system allows no more processes or files");
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return false;
    if ((p->next = fork()) == 0)
        wait_and_start(p, ends[1]);
    close(ends[1]);
    p->tool = ends[0];
    return p->next > 0 && read(p->tool, fault, FAULT_MAX) == FAULT_MAX && fault[0] == '\0';
}

pid_t process_start(struct process *p)
{
    return send(p->tool, "", 1, MSG_NOSIGNAL) == 1 ? p->next : 0;
}
