#include "server/base/process/wrap.h"

bool wraps_early;
