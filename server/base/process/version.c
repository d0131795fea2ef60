#include "server/base/process/version.h"

#include "config.h"

/* The Makefile compiles this file twice. Only the programs in bin/ get the object with the commit, so a new
 * commit changes neither the library, nor the tests, nor the simulated nodes. */
#ifdef CORRAL_COMMIT
const char version_text[] = CORRAL_VERSION " (" CORRAL_COMMIT ")";
#else
const char version_text[] = CORRAL_VERSION;
#endif
