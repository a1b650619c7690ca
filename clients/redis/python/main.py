"""Writes to the primary and reads from a replica for ever, through redis-py's Sentinel."""

import os
import sys
import time

import redis

protocol = int(sys.argv[1])
name = f"redis-py-{protocol}"
options = {"password": os.environ["PASSWORD"], "socket_timeout": 0.5, "protocol": protocol}
ports = [("127.0.0.1", int(port)) for port in os.environ["PORTS"].split()]
sentinel = redis.Sentinel(ports, sentinel_kwargs=options, **options)
primary, replica = sentinel.master_for("db"), sentinel.slave_for("db")
while True:
    try:
        primary.incr(name)
        replica.get(name)
    except redis.RedisError as error:
        print(error, flush=True)
    time.sleep(0.05)
