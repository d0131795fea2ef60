"""machine.py - the clock, threads and sockets that the clients use. tests/sim_nodes has its own version of this file."""
import socket
import threading
import time

ADDRESS = "10.9.0.%d"

now, sleep = time.monotonic, time.sleep
Event, Thread = threading.Event, threading.Thread
connect = socket.create_connection
