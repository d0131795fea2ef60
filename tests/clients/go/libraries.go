// Go's libraries: everything that a cache is used for. The arguments choose the parts.
package main

import (
	"bytes"
	"fmt"
	"os"
	"reflect"
	"time"

	"github.com/FZambia/sentinel"
	"github.com/bradfitz/gomemcache/memcache"
	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
	goredis "gopkg.in/redis.v5"
)

const replyTimeout = time.Minute

var (
	part   string
	failed bool
	large  = bytes.Repeat([]byte("\x00\r\n\xff"), 240000)
)

func address(variable string) string { return "127.0.0.1:" + os.Getenv(variable) }

func same(what string, got, wanted interface{}) {
	if !reflect.DeepEqual(got, wanted) {
		failed = true
		fmt.Printf("%s: %s: got %.200s, wanted %.200s\n", part, what, fmt.Sprint(got), fmt.Sprint(wanted))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(fmt.Sprint(part, ": ", err))
	}
	return value
}

func redigo() {
	c := must(redis.Dial("tcp", address("REDIS_PORT")))
	same("get of a missing key", must(c.Do("GET", "nowhere")), nil)
	must(c.Do("SET", "large", large, "EX", 100))
	same("large", must(redis.Bytes(c.Do("GET", "large"))), large)
	type user struct {
		Name string
		Age  int
	}
	var found user
	must(c.Do("HSET", redis.Args{"user"}.AddFlat(user{"Ada", 36})...))
	same("hgetall", redis.ScanStruct(must(redis.Values(c.Do("HGETALL", "user"))), &found), nil)
	same("struct", found, user{"Ada", 36})
	c.Send("MULTI")
	c.Send("INCR", "redigo:a")
	c.Send("INCRBY", "redigo:b", 2)
	same("transaction", must(redis.Ints(c.Do("EXEC"))), []int{1, 2})
	script := redis.NewScript(1, "return redis.call('INCR', KEYS[1])")
	same("script that the server does not know", must(redis.Int(script.Do(c, "redigo:b"))), 3)
}

func goRedisAt(c goredis.Cmdable) {
	same("get of a missing key", c.Get("nowhere").Err(), goredis.Nil)
	same("setnx", must(c.SetNX(part, large, time.Minute).Result()), true)
	same("setnx of an existing key", must(c.SetNX(part, "other", time.Minute).Result()), false)
	same("large", must(c.Get(part).Bytes()), large)
	same("ttl", must(c.TTL(part).Result()) > 0, true)
	replies := must(c.Pipelined(func(pipeline *goredis.Pipeline) error {
		for i := 0; i < 100; i++ {
			pipeline.IncrBy(fmt.Sprint(part, i), int64(i))
		}
		return nil
	}))
	for i, reply := range replies {
		same("pipeline", reply.(*goredis.IntCmd).Val(), int64(i))
	}
	same("del", must(c.Del(part).Result()), int64(1))
}

func gomemcache() {
	c := memcache.New(address("MEMCACHE_PORT"))
	c.Timeout = replyTimeout
	_, err := c.Get("nowhere")
	same("get of a missing key", err, memcache.ErrCacheMiss)
	same("add", c.Add(&memcache.Item{Key: "item", Value: large, Flags: 1 << 31, Expiration: 100}), nil)
	same("add of an existing key", c.Add(&memcache.Item{Key: "item"}), memcache.ErrNotStored)
	item := must(c.Get("item"))
	same("large", item.Value, large)
	same("flags", item.Flags, uint32(1<<31))
	item.Value = []byte("41")
	same("cas", c.CompareAndSwap(item), nil)
	same("cas after a change", c.CompareAndSwap(item), memcache.ErrCASConflict)
	same("increment", must(c.Increment("item", 1)), uint64(42))
	same("get of several keys", len(must(c.GetMulti([]string{"nowhere", "item"}))), 1)
	same("delete", c.Delete("item"), nil)
	same("delete of a missing key", c.Delete("item"), memcache.ErrCacheMiss)
}

func redigoSentinel() {
	dial := func(address string) (redis.Conn, error) { return redis.Dial("tcp", address) }
	sentinels := &sentinel.Sentinel{Addrs: []string{address("SENTINEL_PORT")}, MasterName: "mymaster", Dial: dial}
	c := must(dial(must(sentinels.MasterAddr())))
	same("role", sentinel.TestRole(c, "master"), true)
	same("incr", must(redis.Int(c.Do("INCR", part))), 1)
}

func redigoCluster() {
	cluster := &redisc.Cluster{StartupNodes: []string{address("CLUSTER_PORT")}}
	same("refresh", cluster.Refresh(), nil)
	for i := 0; i < 30; i++ {
		c := must(redisc.RetryConn(cluster.Get(), 10, 100*time.Millisecond))
		same("incrby", must(redis.Int(c.Do("INCRBY", fmt.Sprint(part, i), i))), i)
		c.Close()
	}
}

var parts = map[string]func(){
	"redigo":          redigo,
	"redigo-sentinel": redigoSentinel,
	"redigo-cluster":  redigoCluster,
	"gomemcache":      gomemcache,
	"go-redis": func() {
		goRedisAt(goredis.NewClient(&goredis.Options{Addr: address("REDIS_PORT"), ReadTimeout: replyTimeout}))
	},
	"go-redis-sentinel": func() {
		goRedisAt(goredis.NewFailoverClient(&goredis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: []string{address("SENTINEL_PORT")}, ReadTimeout: replyTimeout}))
	},
	"go-redis-cluster": func() {
		goRedisAt(goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: []string{address("CLUSTER_PORT")}, ReadTimeout: replyTimeout}))
	},
}

func main() {
	for _, part = range os.Args[1:] {
		parts[part]()
	}
	if failed {
		os.Exit(1)
	}
}
