"""Two of three seeds return without their files while the only voter is frozen. They begin no second cluster, even after a
crash, when they have state files again."""
from machine import sleep
from scenarios.common import second_cluster


def play(s):
    second_cluster.wipe(s, 1, 2)
    with s.frozen(3):
        for _ in range(2):
            for k in 1, 2:
                s.nodes.kill(k)
                s.start(k)
            sleep(10)
            assert s.error_of(1, "SET", "key", "value").startswith("CLUSTERDOWN")
        assert "all first seeds" in s.info(1, "cluster_advice") and s.logged("'corral voters --lost' begins", 1)
    assert second_cluster.values(s) == {"old"}
