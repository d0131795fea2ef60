"""world.py - the functions of layer/driver.h. A process can have only one world."""
import ctypes
import os

SECOND = 10**9
_library = ctypes.PyDLL(os.path.join(os.environ["CORRAL_SIM_FOLDER"], "driver.so"))


def _function(name, *arguments):
    function = getattr(_library, "driver_" + name)
    function.argtypes, function.restype = arguments, ctypes.c_int64
    return function


_N = ctypes.c_int64
begin = _function("begin", _N, _N, _N, _N)
keep_writes_whole = _function("keep_writes_whole")
now = _function("now")
hash_of_run = _function("hash")
switches = _function("switches")
new_process = _function("new_process", _N)
started = _function("started", _N, _N)
killed = _function("killed", _N)
signal = _function("signal", _N, _N)
has_ended = _function("has_ended", _N)
change_route = _function("change_route", _N, _N, _N, _N, _N)
reset = _function("reset", _N, _N)
move_clock = _function("move_clock", _N, _N)
set_uptime = _function("set_uptime", _N, _N)
skip = _function("skip", _N)
set_disk = _function("set_disk", _N, _N, _N)
set_free_space = _function("set_free_space", _N, _N)
let_syncs_fail = _function("let_syncs_fail", _N, _N)
cut_power = _function("cut_power", _N)
connect = _function("connect", _N, _N, _N)
send = _function("send", _N, ctypes.c_char_p, _N)
receive = _function("receive", _N, ctypes.c_void_p, _N)
shut_down = _function("shut_down", _N)
close = _function("close", _N)
watch = _function("watch", _N, _N)
wait = _function("wait", _N)


def ns(seconds):
    return round(seconds * SECOND)
