#include "server/origin/http/curl_library.h"
#ifdef CORRAL_CURL

#include "server/base/process/library.h"
#include "server/origin/backend.h"

struct curl_library curl;

static bool start(void)
{
    return curl.global_init(CURL_GLOBAL_DEFAULT) == 0;
}

const char *backend_http_missing(void)
{
#define FUNCTION(name) {"curl_" #name, (void **)&curl.name},
    static const struct loaded_function functions[] = {CURL_FUNCTIONS(FUNCTION)};
#undef FUNCTION
    static struct library_file file = {.name = "libcurl.so.4",
                                       .need = "HTTP needs libcurl (on Debian: libcurl4)",
                                       .functions = functions,
                                       .len = sizeof functions / sizeof *functions,
                                       .start = start};

    return library_missing(&file);
}

#endif
