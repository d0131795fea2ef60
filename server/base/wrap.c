#include "server/base/wrap.h"

bool wraps_early;
