#include "server/web/http_library.h"

#include "server/base/process/library.h"

struct mhd_library mhd;

const char *http_library_missing(void)
{
#define FUNCTION(name) {"MHD_" #name, (void **)&mhd.name},
    static const struct loaded_function functions[] = {MHD_FUNCTIONS(FUNCTION)};
#undef FUNCTION
    static struct library_file file = {.name = "libmicrohttpd.so.12",
                                       .need = "it needs libmicrohttpd (on Debian: libmicrohttpd12)",
                                       .functions = functions,
                                       .len = sizeof functions / sizeof *functions};

    return library_missing(&file);
}
