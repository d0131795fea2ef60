# Three nodes that share the keys, for the other services of a compose file. First build the image
# (server/deploy/Containerfile). Then copy this file into a folder that only you can read, and type there:
#
#   echo "PASSWORD=$(openssl rand -hex 24)" >.env
#   docker run --rm --entrypoint corral corral keygen >cluster.key && chmod 644 cluster.key
#   docker compose up -d
#
# The other services connect to corral:6379 or corral:11211 with the password. Every node answers for every key.
# Most memcached clients send no password. To admit them, add their network and their keys to .env, for example
# MEMCACHED_NETWORKS=172.18.0.0/16 and MEMCACHED_KEYS=page:*. `docker network inspect` shows the network. It includes the
# gateway, from which clients of published ports may seem to come. Without MEMCACHED_KEYS, they may use all keys of
# database 0, including kept ones.
#
#   docker compose down                 # keeps the keys for the next `up`; with --volumes, it deletes them
#   podman-compose down -t 3600         # without -t, podman-compose 1.0 kills each node after a second
x-node: &node
  image: corral
  command: >-
    --requirepass ${PASSWORD:?}
    --memcache-trusted-networks "${MEMCACHED_NETWORKS:-}"
    --memcache-trusted-user trusted-clients
    --user trusted-clients on "~${MEMCACHED_KEYS:-*}" +@read +@write -@dangerous +info
    --cluster-enabled yes
    --cluster-secret-file /run/secrets/cluster.key
    --cluster-seeds "corral-1 corral-2 corral-3"
    --cluster-config-file /var/lib/corral/cluster
    --save-file /var/lib/corral/items
  secrets: [cluster.key]
  mem_limit: 1g
  stop_grace_period: 3600s
  restart: unless-stopped
  networks:
    default:
      aliases: [corral]

services:
  corral-1:
    <<: *node
    volumes: ["node-1:/var/lib/corral"]
    # Only for clients on this machine that do not run in a container.
    ports: ["127.0.0.1:6379:6379", "127.0.0.1:11211:11211"]
  corral-2:
    <<: *node
    volumes: ["node-2:/var/lib/corral"]
  corral-3:
    <<: *node
    volumes: ["node-3:/var/lib/corral"]

volumes:
  node-1:
  node-2:
  node-3:

secrets:
  cluster.key:
    file: cluster.key
