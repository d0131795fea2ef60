#include "server/base/process/crash_report.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include <unwind.h>

#include "server/base/check.h"
#include "server/base/log.h"
#include "server/base/process/function_name.h"

enum {
    STACK_BYTES = 64 * 1024,
    FRAMES_MAX = 48,
    WAIT_MS = 100,       /* how long to wait until another thread has logged its stack */
    ASK_THREAD = SIGURG, /* Corral uses this signal for nothing else */
};

static const char *running_version = "";
static char note_path[4096];

static thread_local void *second_stack;
static thread_local void (*describe_thread)(const void *thread, struct crash_text *to);
static thread_local const void *described;

/* ---- text ---- */

void crash_add(struct crash_text *to, const char *text)
{
    for (; text != NULL && *text != '\0' && to->len < sizeof to->text - 1; text++)
        to->text[to->len++] = *text;
    to->text[to->len] = '\0';
}

static void add_number(struct crash_text *to, uintmax_t value, unsigned base)
{
    char digits[24], *at = digits + sizeof digits - 1;

    *at = '\0';
    do
        *--at = "0123456789abcdef"[value % base];
    while ((value /= base) > 0);
    crash_add(to, base == 16 ? "0x" : "");
    crash_add(to, at);
}

static void add_thread(struct crash_text *to)
{
    char name[17] = "";

    prctl(PR_GET_NAME, name);
    crash_add(to, "thread=");
    crash_add(to, name);
}

/* ---- the running functions ---- */

struct frames {
    uintptr_t at[FRAMES_MAX];
    unsigned len;
};

static _Unwind_Reason_Code look_at_frame(struct _Unwind_Context *context, void *arg)
{
    struct frames *f = arg;
    /* true: a signal has interrupted this function. All other functions have called the next one */
    int interrupted = 0;
    uintptr_t at = _Unwind_GetIPInfo(context, &interrupted);

    if (at == 0)
        return _URC_END_OF_STACK;
    if (interrupted != 0)
        f->len = 0; /* the frames so far belong to the signal handler */
    if (f->len < FRAMES_MAX)
        f->at[f->len++] = at - (interrupted == 0);
    return _URC_NO_REASON;
}

static void log_stack(void)
{
    struct frames f = {.len = 0};

    _Unwind_Backtrace(look_at_frame, &f);
    for (unsigned i = 0; i < f.len; i++) {
        struct crash_text line = {.len = 0};
        struct function_name name;

        function_name_find(f.at[i], &name);
        add_thread(&line);
        crash_add(&line, " frame=");
        add_number(&line, i, 10);
        crash_add(&line, " function=");
        crash_add(&line, name.function[0] != '\0' ? name.function : "?");
        crash_add(&line, "+");
        add_number(&line, name.distance, 16);
        crash_add(&line, " file=");
        crash_add(&line, name.file);
        crash_add(&line, " address=");
        add_number(&line, name.in_file, 16);
        log_from_signal("crash_stack", line.text);
    }
}

static void log_work(void)
{
    struct crash_text line = {.len = 0};

    if (describe_thread == NULL)
        return;
    add_thread(&line);
    crash_add(&line, " ");
    describe_thread(described, &line);
    log_from_signal("crash_request", line.text);
}

/* ---- other threads: each one is interrupted, and logs its own stack ---- */

static volatile int asked, answered;

static void on_question(int number)
{
    int why = errno;

    (void)number;
    if (__atomic_load_n(&asked, __ATOMIC_ACQUIRE) == (int)syscall(SYS_gettid)) {
        log_work();
        log_stack();
        __atomic_store_n(&answered, 1, __ATOMIC_RELEASE);
    }
    errno = why;
}

static void ask_thread(int thread)
{
    const struct timespec ms = {.tv_nsec = 1000000};

    __atomic_store_n(&answered, 0, __ATOMIC_RELAXED);
    __atomic_store_n(&asked, thread, __ATOMIC_RELEASE);
    if (syscall(SYS_tgkill, getpid(), thread, ASK_THREAD) != 0)
        return;
    for (int i = 0; i < WAIT_MS && !__atomic_load_n(&answered, __ATOMIC_ACQUIRE); i++)
        nanosleep(&ms, NULL);
}

static void log_other_stacks(int number, const siginfo_t *info)
{
    alignas(struct dirent64) char entries[4096];
    int fd = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC), self = (int)syscall(SYS_gettid);
    struct sigaction action = {.sa_handler = on_question, .sa_flags = SA_ONSTACK | SA_RESTART};
    long n;

    (void)number;
    (void)info;
    if (fd < 0)
        return;
    sigaction(ASK_THREAD, &action, NULL);
    while ((n = syscall(SYS_getdents64, fd, entries, sizeof entries)) > 0) {
        for (long at = 0; at < n;) {
            const struct dirent64 *e = (const void *)(entries + at);
            int thread = 0;

            for (const char *p = e->d_name; *p >= '0' && *p <= '9'; p++)
                thread = thread * 10 + (*p - '0');
            if (thread > 0 && thread != self)
                ask_thread(thread);
            at += e->d_reclen;
        }
    }
    close(fd);
}

/* ---- the report ---- */

static const struct {
    int number;
    const char *name;
} signals[] = {
    {SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGFPE, "SIGFPE"}, {SIGILL, "SIGILL"}, {SIGABRT, "SIGABRT"}};

static void write_note(const struct crash_text *text)
{
    int fd = note_path[0] != '\0' ? open(note_path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640) : -1;

    if (fd < 0)
        return;
    (void)!write(fd, text->text, text->len);
    close(fd);
}

static void log_signal(int number, const siginfo_t *info)
{
    struct crash_text line = {.len = 0};

    crash_add(&line, "signal=");
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        crash_add(&line, signals[i].number == number ? signals[i].name : "");
    if (info->si_code <= 0 && info->si_pid != getpid()) {
        crash_add(&line, " sender=");
        add_number(&line, (uintmax_t)info->si_pid, 10);
    } else if (info->si_code > 0) {
        crash_add(&line, " address=");
        add_number(&line, (uintptr_t)info->si_addr, 16);
    }
    crash_add(&line, " version=");
    crash_add(&line, running_version);
    crash_add(&line, " pid=");
    add_number(&line, (uintmax_t)getpid(), 10);
    crash_add(&line, " ");
    add_thread(&line);
    if (check_said()[0] != '\0') {
        crash_add(&line, " check=\"");
        crash_add(&line, check_said());
        crash_add(&line, "\"");
    }
    log_from_signal("crashed", line.text);
    write_note(&line);
}

static void log_own_work(int number, const siginfo_t *info)
{
    (void)number;
    (void)info;
    log_work();
}

static void log_own_stack(int number, const siginfo_t *info)
{
    (void)number;
    (void)info;
    log_stack();
}

/* If a part of the report crashes, this handler is called again and continues with the next part. */
static void __attribute__((unused)) on_crash(int number, siginfo_t *info, void *context)
{
    static void (*const parts[])(int number, const siginfo_t *info) = {log_signal, log_own_work,
                                                                       log_own_stack, log_other_stacks};
    static volatile unsigned part;
    static int reporter;
    int self = (int)syscall(SYS_gettid), first = 0;

    (void)context;
    if (!__atomic_compare_exchange_n(&reporter, &first, self, false, __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST)) {
        while (first != self) /* another thread writes the report, and will end the process */
            pause();
    }
    while (part < sizeof parts / sizeof *parts)
        parts[part++](number, info);
    signal(number, SIG_DFL);
    raise(number);
}

/* ---- starting and stopping ---- */

void crash_report_begin(const char *version, const char *beside)
{
    running_version = version;
    if (beside[0] != '\0')
        snprintf(note_path, sizeof note_path, "%s.crash", beside);
#ifndef CORRAL_SANITIZED /* sanitizers write their own reports */
    for (size_t i = 0; i < sizeof signals / sizeof *signals; i++)
        sigaction(
            signals[i].number,
            &(struct sigaction){.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER},
            NULL);
#endif
}

void crash_report_tell_last(void)
{
    char text[sizeof(struct crash_text)];
    int fd = note_path[0] != '\0' ? open(note_path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t n;

    if (fd < 0)
        return;
    n = read(fd, text, sizeof text - 1);
    text[n > 0 ? n : 0] = '\0';
    close(fd);
    log_event(LOG_LEVEL_WARNING, "crashed_before", "%s: the log of that process has a report", text);
    if (unlink(note_path) != 0)
        log_event(LOG_LEVEL_WARNING, "crashed_before",
                  "file=%s reason=\"%s\": remove it, or the node reports this crash at each start", note_path,
                  strerror(errno));
}

void crash_report_thread(void (*describe)(const void *thread, struct crash_text *to), const void *thread)
{
    stack_t stack = {.ss_size = STACK_BYTES};

    describe_thread = describe;
    described = thread;
    if (second_stack != NULL || (stack.ss_sp = second_stack = malloc(STACK_BYTES)) == NULL)
        return;
    sigaltstack(&stack, NULL);
}

void crash_report_thread_end(void)
{
    const stack_t none = {.ss_flags = SS_DISABLE};

    sigaltstack(&none, NULL);
    free(second_stack);
    second_stack = NULL;
    describe_thread = NULL;
}
