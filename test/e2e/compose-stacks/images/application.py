"""The web application, migration and worker of every stack. A response lists each server that took part, and its caller's address."""

import json
import os
import signal
import sys
import time

import psycopg2.pool
import redis

WHO = os.environ["WHO"]
cache = redis.Redis(os.environ["CACHE_HOST"], socket_connect_timeout=2, decode_responses=True)
# The pool closes every returned connection beyond POOL_SIZE, so 0 means one connection per request.
pool = psycopg2.pool.ThreadedConnectionPool(0, 8, host=os.environ["DB_HOST"], user="postgres", connect_timeout=2)
pool.minconn = int(os.environ.get("POOL_SIZE", 0))


def query(statement):
    connection = pool.getconn()
    try:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.description and cursor.fetchone()
    finally:
        pool.putconn(connection)


def call_stores():
    database, peer = query("select current_setting('cluster_name'), host(inet_client_addr())")
    settings, client = cache.pipeline(transaction=False).config_get("syslog-ident").client_info().execute()
    return [{"who": database, "peer": peer}, {"who": settings["syslog-ident"], "peer": client["addr"].split(":")[0]}]


def describe(request):
    is_proxied = "HTTP_X_FORWARDED_FOR" in request
    hops = [{"who": WHO, "peer": request["REMOTE_ADDR"] if is_proxied else None}, *call_stores()]
    if "NEEDS_WORKER" in os.environ:
        result = cache.get("result")
        if result is None:
            raise RuntimeError("the worker has no recent result")
        hops += json.loads(result)
    return json.dumps({"release": os.environ["RELEASE"], "hops": hops})


def serve(request, respond):
    try:
        status, text = "200 OK", WHO if request["PATH_INFO"] == "/who" else describe(request)
    except Exception as error:
        status, text = "500 Internal Server Error", repr(error)
    body = text.encode()
    respond(status, [("Content-Length", str(len(body)))])
    return [body]


def migrate():
    while True:
        try:
            return query("create table if not exists posts (id serial)")
        except psycopg2.OperationalError as error:
            print("waiting for the database:", error)
            time.sleep(0.25)


def work():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("Received SIGTERM"))
    while True:
        try:
            cache.set("result", json.dumps([{"who": WHO, "peer": None}, *call_stores()]), px=1000)
        except Exception as error:
            print(repr(error))
        time.sleep(0.25)


if __name__ == "__main__":
    {"migrate": migrate, "work": work}[sys.argv[1]]()
