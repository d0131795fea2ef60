// The driver of the Go libraries. tests/real_nodes/drivers.py explains what a driver does.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/FZambia/sentinel"
	"github.com/bradfitz/gomemcache/memcache"
	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
	goredis "gopkg.in/redis.v5"
)

// A cache returns its library's own error for a miss.
type cache struct {
	get  func(key string) (string, error)
	set  func(key, value string) error
	miss error
}

func redigo(mode string, addresses []string, timeout time.Duration) cache {
	options := []redis.DialOption{
		redis.DialConnectTimeout(timeout), redis.DialReadTimeout(timeout), redis.DialWriteTimeout(timeout),
	}
	dial := func(address string) (redis.Conn, error) { return redis.Dial("tcp", address, options...) }
	pool := &redis.Pool{MaxIdle: 1, Dial: func() (redis.Conn, error) { return dial(addresses[0]) }}
	do := func(command string, arguments ...interface{}) (interface{}, error) {
		connection := pool.Get()
		defer connection.Close()
		return connection.Do(command, arguments...)
	}
	switch mode {
	case "sentinel":
		sentinels := &sentinel.Sentinel{Addrs: addresses, MasterName: "mymaster", Dial: dial}
		pool.Dial = func() (redis.Conn, error) {
			master, err := sentinels.MasterAddr()
			if err != nil {
				return nil, err
			}
			return dial(master)
		}
		pool.TestOnBorrow = func(connection redis.Conn, _ time.Time) error {
			if !sentinel.TestRole(connection, "master") {
				return errors.New("not the master")
			}
			return nil
		}
	case "cluster":
		do = redigoCluster(addresses, options)
	}
	return cache{
		get:  func(key string) (string, error) { return redis.String(do("GET", key)) },
		set:  func(key, value string) error { _, err := do("SET", key, value); return err },
		miss: redis.ErrNil,
	}
}

func redigoCluster(addresses []string, options []redis.DialOption) func(string, ...interface{}) (interface{}, error) {
	cluster := &redisc.Cluster{StartupNodes: addresses, DialOptions: options,
		CreatePool: func(address string, options ...redis.DialOption) (*redis.Pool, error) {
			return &redis.Pool{MaxIdle: 1, Dial: func() (redis.Conn, error) { return redis.Dial("tcp", address, options...) }}, nil
		}}
	check(cluster.Refresh())
	return func(command string, arguments ...interface{}) (interface{}, error) {
		connection, err := redisc.RetryConn(cluster.Get(), 4, 100*time.Millisecond)
		check(err)
		defer connection.Close()
		reply, err := connection.Do(command, arguments...)
		if err != nil {
			// redisc loads the slot map again only after MOVED, which a dead node does not send.
			_ = cluster.Refresh()
		}
		return reply, err
	}
}

func goRedis(mode string, addresses []string, timeout time.Duration) cache {
	var client goredis.Cmdable
	switch mode {
	case "sentinel":
		client = goredis.NewFailoverClient(&goredis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addresses,
			MaxRetries: 1, DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout})
	case "cluster":
		client = goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: addresses,
			DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout})
	default:
		client = goredis.NewClient(&goredis.Options{Addr: addresses[0],
			MaxRetries: 1, DialTimeout: timeout, ReadTimeout: timeout, WriteTimeout: timeout})
	}
	return cache{
		get:  func(key string) (string, error) { return client.Get(key).Result() },
		set:  func(key, value string) error { return client.Set(key, value, 0).Err() },
		miss: goredis.Nil,
	}
}

func gomemcache(_ string, addresses []string, timeout time.Duration) cache {
	client := memcache.New(addresses...)
	client.Timeout = timeout
	return cache{
		get: func(key string) (string, error) {
			item, err := client.Get(key)
			if err != nil {
				return "", err
			}
			return string(item.Value), nil
		},
		set:  func(key, value string) error { return client.Set(&memcache.Item{Key: key, Value: []byte(value)}) },
		miss: memcache.ErrCacheMiss,
	}
}

func (client cache) answer(words []string) (string, error) {
	if words[0] == "set" {
		return "stored", client.set(words[1], words[2])
	}
	value, err := client.get(words[1])
	if err == client.miss {
		return "miss", nil
	}
	return "hit " + value, err
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	libraries := map[string]func(string, []string, time.Duration) cache{
		"redigo": redigo, "go-redis": goRedis, "gomemcache": gomemcache,
	}
	timeout, err := time.ParseDuration(os.Args[3] + "ms")
	check(err)
	client := libraries[os.Args[1]](os.Args[2], os.Args[4:], timeout)
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		reply, err := client.answer(strings.Fields(input.Text()))
		if err != nil {
			reply = "error " + strings.ReplaceAll(err.Error(), "\n", " ")
		}
		fmt.Println(reply)
	}
}
