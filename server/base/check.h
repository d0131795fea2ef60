/* check.h - assertions that also run in production.
 * After a crash, a cache has to be filled again. But if it returns wrong data, nobody trusts it any more. So
 * CHECK is never compiled out. Use it only for bugs in Corral. If a client makes a mistake, return an error.
 * If the machine fails, count the failure and continue. */
#ifndef CORRAL_CHECK_H
#define CORRAL_CHECK_H

/* Prints "file:line: CHECK failed: text" to stderr and aborts. Never returns. */
[[noreturn]] void check_failed(const char *file, int line, const char *text);

/* Returns the text that the failed CHECK has printed, or an empty string if none has failed. */
const char *check_said(void);

#define CHECK(condition)                                                                                     \
    (__builtin_expect(!!(condition), 1) ? (void)0 : check_failed(__FILE__, __LINE__, #condition))
#define CHECK_UNREACHABLE() check_failed(__FILE__, __LINE__, "unreachable")

#endif
