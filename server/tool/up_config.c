#include "server/tool/up_config.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "server/base/check.h"
#include "server/base/machine.h"
#include "server/tool/keygen.h"

enum {
    /* the distance between the redis port and the cluster port is the same as for the default ports */
    CLUSTER_ABOVE = 7946 - 6379,
    CLIENT_ABOVE = 10000,
    OPENS_S = 1,
    PORT_MAX = 65535,
};

bool up_fail(const char *what, const char *about)
{
    fprintf(stderr, "corral: %s %s: %s\n", what, about, strerror(errno));
    return false;
}

static int cluster_port(const struct up *up, unsigned i)
{
    /* each node needs two ports: the next one is for the links between nodes */
    return up->cluster_port + 2 * (int)i;
}

void up_name_file(const struct up *up, unsigned i, const char *end, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s/node-%u.%s", up->dir, i + 1, end);
}

/* ---- the arguments ---- */

static void write_word(FILE *file, const char *word)
{
    fputs(" \"", file);
    for (; *word != '\0'; word++) {
        if ((unsigned char)*word < ' ')
            fprintf(file, "\\x%02x", *word);
        else
            fprintf(file, *word == '"' || *word == '\\' ? "\\%c" : "%c", *word);
    }
    fputc('"', file);
}

/* Returns true for options that name a file which two nodes cannot share. */
static bool is_own_file(const char *option, size_t len)
{
    static const char *const files[] = {"--save-file", "--dbfilename", "--unixsocket",
                                        "--memcache-unixsocket"};

    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        if (strlen(files[i]) == len && memcmp(option, files[i], len) == 0)
            return true;
    }
    return false;
}

/* Returns true for options that contain a port, because each node needs its own. */
static bool is_port(const char *option, size_t len)
{
    static const char *const ports[] = {"--http-port", "--tls-port", "--memcache-tls-port", "--sentinel-port",
                                        "--sentinel-replica-port"};
    enum { PORTS = sizeof ports / sizeof *ports };
    size_t i = 0;

    while (i < PORTS && (strlen(ports[i]) != len || memcmp(option, ports[i], len) != 0))
        i++;
    return i < PORTS;
}

static void write_value(FILE *file, const char *word, unsigned more)
{
    char *end;
    long port = strtol(word, &end, 10);

    if (more > 0 && port > 0 && port <= PORT_MAX && *end == '\0')
        fprintf(file, " %ld", port + more);
    else
        write_word(file, word);
}

/* Puts the port of the node in front of the extension: items.bin becomes items-6380.bin. */
static void write_own_file(FILE *file, const char *path, int port)
{
    const char *slash = strrchr(path, '/'), *name = slash != NULL ? slash + 1 : path;
    const char *dot = strrchr(name, '.');
    int stem = (int)(dot != NULL && dot > name ? (size_t)(dot - path) : strlen(path));
    char own[PATH_MAX];

    snprintf(own, sizeof own, "%.*s-%d%s", stem, path, port, path + stem);
    write_word(file, name[0] != '\0' ? own : path);
}

/* Writes each option with its words as a line in the file of node `nth`. */
static void write_more(const struct up *up, FILE *file, unsigned nth)
{
    unsigned more = 0;
    bool is_file = false;

    for (int i = 0; i < up->more_len; i++) {
        const char *word = up->more[i];

        if (strncmp(word, "--", 2) == 0) {
            size_t name = strcspn(word, "=");

            more = is_port(word, name) ? nth : 0;
            is_file = nth > 0 && is_own_file(word, name);
            fprintf(file, "\n%.*s", (int)name - 2, word + 2);
            if (word[name] != '=')
                continue;
            word += name + 1;
        }
        if (is_file)
            write_own_file(file, word, up->port + (int)nth);
        else
            write_value(file, word, more);
    }
    fputc('\n', file);
}

static unsigned threads_each(const struct up *up)
{
    unsigned cores = machine_cores("");

    return cores > up->nodes ? cores / up->nodes : 1;
}

/* Opens a file that only its owner can read. An existing file may have other permissions, so they are set
 * again. */
static FILE *open_secret(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_TRUNC, 0600);
    FILE *file = fd >= 0 && fchmod(fd, 0600) == 0 ? fdopen(fd, "w") : NULL;

    if (file == NULL && fd >= 0)
        close(fd);
    return file;
}

/* Writes the secret by which the nodes of this cluster recognise each other. An existing secret is kept,
 * because a node may still run with it. */
static bool write_secret(struct up *up)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/secret", up->dir);
    up->is_new = keygen_write(path);
    return up->is_new || errno == EEXIST || up_fail("cannot write", path);
}

/* If the secret is new, no other node can have served keys in this cluster before. So nodes that start before
 * this time can serve keys at once. Later ones have to wait. */
static double opens_at(void)
{
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9 + OPENS_S;
}

static bool write_config(const struct up *up, unsigned i, double opens)
{
    char path[PATH_MAX];
    FILE *file;
    bool ok;

    up_name_file(up, i, "conf", path);
    if ((file = open_secret(path)) == NULL)
        return up_fail("cannot write", path);
    fprintf(file, "port %d\nmemcache-port %d\nthreads %u\n", up->port + (int)i, up->memcache_port + (int)i,
            threads_each(up));
    fprintf(file, "cluster-enabled yes\ncluster-name up-%d\ncluster-port %d\ncluster-client-port %d\n",
            up->port, cluster_port(up, i), up->client_port + (int)i);
    fputs("cluster-seeds", file);
    for (unsigned other = 0; other < up->nodes; other++)
        fprintf(file, " 127.0.0.1:%d", cluster_port(up, other));
    fprintf(file, "\ncluster-config-file \"%s/node-%u.state\"\nlogfile \"%s/node-%u.log\"\n", up->dir, i + 1,
            up->dir, i + 1);
    fprintf(file, "pidfile \"%s/node-%u.pid\"\ncluster-secret-file \"%s/secret\"\n", up->dir, i + 1, up->dir);
    /* all nodes are on this machine, so only users who could also read the secret can listen */
    fputs("cluster-links clear\n", file);
    if (i > 0) /* the nodes share the current directory, in which the user's relative paths begin */
        fprintf(file, "dbfilename backup-%d.corral\n", up->port + (int)i);
    if (up->is_new)
        fprintf(file, "cluster-opens %.3f\n", opens);
    if (up->nodes_dir != NULL) {
        fputs("dir", file);
        write_word(file, up->nodes_dir);
    }
    write_more(up, file, i);
    ok = !ferror(file);
    return (fclose(file) == 0 && ok) || up_fail("cannot write", path);
}

/* Finds the program `corrald` in the folder of this program. */
static bool find_corrald(struct up *up)
{
    char self[PATH_MAX];
    ssize_t len = readlink("/proc/self/exe", self, sizeof self - 1);

    if (len < 0)
        return up_fail("cannot find", "corrald");
    self[len] = '\0';
    if ((size_t)snprintf(up->corrald, sizeof up->corrald, "%s/corrald", dirname(self)) >=
        sizeof up->corrald) {
        errno = ENAMETOOLONG;
        return up_fail("cannot find", "corrald");
    }
    return access(up->corrald, X_OK) == 0 || up_fail("cannot run", up->corrald);
}

static bool make_dir(struct up *up)
{
    const char *asked = up->asked_dir;
    const char *temporary = getenv("TMPDIR");
    char path[PATH_MAX];

    if (asked == NULL) {
        snprintf(up->dir, sizeof up->dir, "%s/corral-up.XXXXXX", temporary != NULL ? temporary : "/tmp");
        up->own_dir = mkdtemp(up->dir) != NULL;
        return up->own_dir || up_fail("cannot make", up->dir);
    }
    if (mkdir(asked, 0755) != 0 && errno != EEXIST)
        return up_fail("cannot make", asked);
    if (realpath(asked, path) == NULL) /* nodes may be started again from another folder */
        return up_fail("cannot use", asked);
    if (strlen(path) >= sizeof up->dir) {
        errno = ENAMETOOLONG;
        return up_fail("cannot use", asked);
    }
    strcpy(up->dir, path);
    return true;
}

/* The distance from the redis port is the same as for the default ports. */
bool up_choose_ports(struct up *up)
{
    int n = (int)up->nodes;

    if (up->cluster_port == 0)
        up->cluster_port = up->port + CLUSTER_ABOVE;
    if (up->client_port == 0)
        up->client_port = up->port + CLIENT_ABOVE;
    if (up->port + n <= PORT_MAX && up->memcache_port + n <= PORT_MAX &&
        up->cluster_port + 2 * n <= PORT_MAX && up->client_port + n <= PORT_MAX)
        return true;
    fprintf(stderr,
            "corral: up: some ports would be above %d. Unless you set --cluster-client-port, it is %d above "
            "--port\n",
            PORT_MAX, CLIENT_ABOVE);
    return false;
}

bool up_take_args(struct up *up, const struct args *args)
{
    char *end;
    unsigned long nodes = strtoul(args->words[0], &end, 10);

    up->nodes = (unsigned)nodes;
    up->port = (int)args->up_port.integer;
    up->memcache_port = (int)args->up_memcache_port.integer;
    up->cluster_port = (int)args->up_cluster_port.integer;
    up->client_port = (int)args->up_cluster_client_port.integer;
    up->more = args->node_argv + 1;
    up->more_len = args->node_argc - 1;
    for (const struct given_option *o = args->given; o < args->given + args->given_len; o++) {
        if (o->id != OPT_up_dir || o->text[0] == '\0')
            continue;
        if (o->is_joined) /* scripts use this spelling to reach the option of corrald */
            up->nodes_dir = o->text;
        if (!o->is_joined || up->asked_dir == NULL)
            up->asked_dir = o->text;
    }
    return *end == '\0' && nodes >= 1 && nodes <= UP_NODES_MAX;
}

/* Finds the password of the nodes, in whatever form the user has set it. */
static void find_password(struct up *up)
{
    struct option_error ignored; /* the node reports the error, too */
    struct options o;
    char path[PATH_MAX];

    up_name_file(up, 0, "conf", path);
    options_defaults(&o);
    if (options_load_file(&o, path, &ignored))
        snprintf(up->password, sizeof up->password, "%s", o.requirepass);
    options_free(&o);
}

bool up_prepare(struct up *up)
{
    double opens = opens_at();

    if (!find_corrald(up) || !make_dir(up) || !write_secret(up))
        return false;
    for (unsigned i = 0; i < up->nodes; i++) {
        if (!write_config(up, i, opens))
            return false;
    }
    find_password(up);
    return true;
}

/* ---- the end ---- */

static int remove_entry(const char *path, const struct stat *file, int kind, struct FTW *place)
{
    (void)file;
    (void)kind;
    (void)place;
    (void)remove(path);
    return 0;
}

/* The nodes add files of their own, such as the kept keys that they set aside when they stop. */
void up_clean(const struct up *up)
{
    enum { OPEN_DIRECTORIES = 4 };

    CHECK(up->own_dir);
    (void)nftw(up->dir, remove_entry, OPEN_DIRECTORIES, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
}
