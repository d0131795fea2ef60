#define OPENSSL_IS_BEING_LOADED
#include "server/tls/openssl_library.h"

#include "server/base/process/library.h"

struct openssl_library openssl;

const char *openssl_missing(void)
{
#define FUNCTION(name) {#name, (void **)&openssl.name},
    static const struct loaded_function functions[] = {OPENSSL_FUNCTIONS(FUNCTION)};
#undef FUNCTION
    static struct library_file file = {.name = "libssl.so.3",
                                       .need = "TLS needs OpenSSL (on Debian: libssl3)",
                                       .functions = functions,
                                       .len = sizeof functions / sizeof *functions};
    const char *missing = library_missing(&file);

    /* Otherwise exit() would free memory of OpenSSL that other threads still use. */
    if (missing == NULL)
        (void)openssl.OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
    return missing;
}
