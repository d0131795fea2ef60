#include "bench/sim/violation.h"

#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#ifndef sigev_notify_thread_id /* older versions of glibc have no public name for it */
#define sigev_notify_thread_id _sigev_un._tid
#endif

/* A call may take this much CPU time, and more in a large cache, because check() visits all items. */
enum { CALL_SECONDS = 2, ITEMS_PER_SECOND = 500000 };

thread_local const struct call_log *volatile violation_suspect;

static thread_local struct {
    unsigned depth, seconds;
    uint64_t count; /* of the calls at the last tick */
    bool has_timer;
    timer_t timer;
} watch;

/* Uses neither the heap nor the lock of stderr, because the policy may have crashed with them. */
__attribute__((format(printf, 1, 2))) static void say(const char *format, ...)
{
    char text[1024];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    if (write(STDERR_FILENO, text, strlen(text)) < 0)
        _exit(1);
}

void violation(const struct call_log *log, const char *format, ...)
{
    static atomic_flag is_reported = ATOMIC_FLAG_INIT;
    char what[512];
    va_list args;

    violation_suspect = NULL;
    while (atomic_flag_test_and_set(&is_reported))
        pause(); /* another thread is about to exit */
    va_start(args, format);
    vsnprintf(what, sizeof(what), format, args);
    va_end(args);
    say("corral-sim: %s: %s() %s.\n", log->policy, log->calls[(log->count - 1) % CALLS_KEPT].function, what);
    say("The cache had %llu items and a capacity of %llu. The last calls were:\n",
        (unsigned long long)log->items, (unsigned long long)log->capacity);
    for (uint64_t i = log->count > CALLS_KEPT ? log->count - CALLS_KEPT : 0; i < log->count; i++) {
        const struct policy_call *call = &log->calls[i % CALLS_KEPT];

        say("%10llu  %s()", (unsigned long long)i + 1, call->function);
        if (call->id != EVICT_NOBODY)
            say(" item %u", call->id);
        if (call->weight > 0)
            say(" weight %u", call->weight);
        say("\n");
    }
    _exit(1);
}

static void on_crash(int number)
{
    const struct call_log *log = violation_suspect;

    if (log != NULL)
        violation(log, "%s",
                  number == SIGABRT  ? "has failed an assertion"
                  : number == SIGFPE ? "has divided by zero"
                                     : "has crashed, probably because of a bad pointer or index");
    signal(number, SIG_DFL);
    raise(number);
}

static void on_tick(int number)
{
    const struct call_log *log = violation_suspect;

    (void)number;
    if (log == NULL)
        return;
    watch.seconds = log->count == watch.count ? watch.seconds + 1 : 0;
    watch.count = log->count;
    if (watch.seconds >= CALL_SECONDS + log->items / ITEMS_PER_SECOND)
        violation(log, "has not returned after %u seconds of CPU time: look for an endless loop",
                  watch.seconds);
}

void violation_watch(void)
{
    static const int crashes[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGABRT};
    static thread_local char spare_stack[64 << 10]; /* for an endless recursion */
    struct sigevent tick = {.sigev_notify = SIGEV_THREAD_ID, .sigev_signo = SIGVTALRM};
    stack_t stack;

    if (watch.depth++ > 0)
        return;
    if (sigaltstack(NULL, &stack) == 0 && (stack.ss_flags & SS_DISABLE))
        sigaltstack(&(stack_t){.ss_sp = spare_stack, .ss_size = sizeof(spare_stack)}, NULL);
    for (size_t i = 0; i < sizeof(crashes) / sizeof(crashes[0]); i++)
        sigaction(crashes[i], &(struct sigaction){.sa_handler = on_crash, .sa_flags = SA_ONSTACK}, NULL);
    sigaction(SIGVTALRM, &(struct sigaction){.sa_handler = on_tick, .sa_flags = SA_RESTART}, NULL);
    tick.sigev_notify_thread_id = gettid();
    watch.count = 0;
    watch.has_timer = timer_create(CLOCK_THREAD_CPUTIME_ID, &tick, &watch.timer) == 0;
    if (watch.has_timer)
        timer_settime(watch.timer, 0, &(struct itimerspec){{1, 0}, {1, 0}}, NULL);
}

void violation_unwatch(void)
{
    if (--watch.depth == 0 && watch.has_timer)
        timer_delete(watch.timer);
}
