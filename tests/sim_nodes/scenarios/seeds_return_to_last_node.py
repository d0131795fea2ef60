"""All seeds stop, and come back without their state files. The only node that has stayed is no seed, and finds them."""
SETUP = {"nodes": 4, "state_files": False}


def play(s):
    s.until_voting()
    with s.weather.during(s.weather.faulty):
        s.weather.stop([1, 2, 3])  # they end with 1, because they take their votes with them
    with s.cut([4]):  # the seeds find each other first
        for k in 1, 2, 3:
            s.start(k)
        s.until_agreed(1, 2, 3)
    s.until(lambda: s.info(4, "cluster_members_alive") == 4, 5)
    s.until_agreed()
