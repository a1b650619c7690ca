// Tries the C client against the servers in its argument. It talks to harness/program.py.

#define _DEFAULT_SOURCE // for usleep

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include <zookeeper/zookeeper.h>

constexpr int PIPELINED = 100;

#define OPEN (&ZOO_OPEN_ACL_UNSAFE)
#define EQUAL(found, wanted) equal((found), (wanted), #found, __LINE__)
#define OK(call) EQUAL(call, ZOK)
#define AWAIT(condition)                                          \
    for (time_t began = time(nullptr); !(condition); usleep(10000)) \
    equal(time(nullptr) - began < 60, 1, #condition, __LINE__)

static atomic_int answers;

static void equal(long long found, long long wanted, const char *what, int line) {
    if (found != wanted) {
        fprintf(stderr, "line %d: %s: expected %lld, found %lld\n", line, what, wanted, found);
        exit(1);
    }
}

static void request(const char *verb, const char *argument) {
    char answer[16];
    printf("@%s %s\n", verb, argument);
    EQUAL(fgets(answer, sizeof answer, stdin) != nullptr, 1);
}

// Stores the type of a node's event in the watch's context.
static void on_event(zhandle_t *zk, int type, int state, const char *path, void *context) {
    (void)zk, (void)state, (void)path;
    if (type != ZOO_SESSION_EVENT) {
        *(atomic_int *)context = type;
    }
}

// Waits until the session is connected. A write also brings its server up to date.
static void catch_up(zhandle_t *zk) {
    AWAIT(zoo_set(zk, "/", "", 0, -1) == ZOK);
}

static zhandle_t *open_session(const char *servers) {
    zhandle_t *zk = zookeeper_init(servers, nullptr, 30000, nullptr, nullptr, 0);
    EQUAL(zk != nullptr, 1);
    catch_up(zk);
    return zk;
}

static void nodes(zhandle_t *zk) {
    char text[64];
    int length = sizeof text;
    struct Stat stat;
    OK(zoo_create2(zk, "/c", nullptr, -1, OPEN, ZOO_PERSISTENT, text, sizeof text, &stat));
    EQUAL(stat.czxid, stat.mzxid);
    OK(zoo_get(zk, "/c", 0, text, &length, &stat));
    EQUAL(length, -1);
    EQUAL(zoo_create(zk, "/c", "", 0, OPEN, ZOO_PERSISTENT, nullptr, 0), ZNODEEXISTS);
    EQUAL(zoo_set(zk, "/c", "x", 1, 5), ZBADVERSION);
    OK(zoo_create(zk, "/c/n-", "", 0, OPEN, ZOO_PERSISTENT_SEQUENTIAL, text, sizeof text));
    EQUAL(strcmp(text, "/c/n-0000000000"), 0);
    OK(zoo_create(zk, "/c/container", "", 0, OPEN, ZOO_CONTAINER, nullptr, 0));
    OK(zoo_create_ttl(zk, "/c/ttl", "", 0, OPEN, ZOO_PERSISTENT_WITH_TTL, 3600000, nullptr, 0));
    struct String_vector children;
    OK(zoo_get_children2(zk, "/c", 0, &children, &stat));
    EQUAL(children.count, 3);
    EQUAL(stat.cversion, 3);
    deallocate_String_vector(&children);
    EQUAL(zoo_delete(zk, "/c", -1), ZNOTEMPTY);
}

static void transactions(zhandle_t *zk) {
    zoo_op_t ops[2];
    zoo_op_result_t results[2];
    struct Stat stat;
    zoo_create_op_init(&ops[0], "/multi", "", 0, OPEN, ZOO_PERSISTENT, nullptr, 0);
    zoo_set_op_init(&ops[1], "/multi", "set", 3, 0, &stat);
    OK(zoo_multi(zk, 2, ops, results));
    EQUAL(stat.version, 1);
    zoo_delete_op_init(&ops[0], "/multi", -1);
    zoo_check_op_init(&ops[1], "/c", 9);
    EQUAL(zoo_multi(zk, 2, ops, results), ZBADVERSION);
    EQUAL(results[1].err, ZBADVERSION);
    OK(zoo_delete(zk, "/multi", 1));
}

static void permissions(zhandle_t *owner, zhandle_t *other) {
    OK(zoo_add_auth(owner, "digest", "ann:secret", 10, nullptr, nullptr));
    OK(zoo_create(owner, "/private", "", 0, &ZOO_CREATOR_ALL_ACL, ZOO_PERSISTENT, nullptr, 0));
    EQUAL(zoo_set(other, "/private", "", 0, -1), ZNOAUTH);
}

// Writes and reads alternate, so the nth pair of answers must show version n.
static void on_stat(int error, const struct Stat *stat, const void *context) {
    (void)context;
    OK(error);
    EQUAL(stat->version, answers / 2 + 1);
    answers++;
}

static void pipeline(zhandle_t *zk) {
    OK(zoo_create(zk, "/pipeline", "", 0, OPEN, ZOO_PERSISTENT, nullptr, 0));
    for (int version = 0; version < PIPELINED; version++) {
        OK(zoo_aset(zk, "/pipeline", "", 0, version, on_stat, nullptr));
        OK(zoo_aexists(zk, "/pipeline", 0, on_stat, nullptr));
    }
    AWAIT(answers == 2 * PIPELINED);
}

static void survive_kill(zhandle_t *holder, zhandle_t *other, const char *victim) {
    static atomic_int event;
    struct Stat stat;
    event = 0;
    OK(zoo_wexists(holder, "/c", on_event, &event, &stat));
    request("kill", victim);
    catch_up(other);
    OK(zoo_set(other, "/c", "", 0, -1));
    AWAIT(event == ZOO_CHANGED_EVENT);
    // The library repeats its login on a new connection.
    OK(zoo_set(holder, "/private", "", 0, -1));
    OK(zoo_exists(other, "/held", 0, &stat));
    EQUAL(stat.ephemeralOwner, zoo_client_id(holder)->client_id);
    request("restore", "");
}

static void failover(zhandle_t *holder, zhandle_t *other) {
    static atomic_int event;
    struct Stat stat;
    OK(zoo_create(holder, "/held", "", 0, OPEN, ZOO_EPHEMERAL, nullptr, 0));
    survive_kill(holder, other, zoo_get_current_server(holder));
    survive_kill(holder, other, "leader");
    OK(zoo_wexists(other, "/held", on_event, &event, &stat));
    OK(zookeeper_close(holder));
    AWAIT(event == ZOO_DELETED_EVENT);
}

int main(int argc, char **argv) {
    EQUAL(argc, 2);
    setvbuf(stdout, nullptr, _IOLBF, 0);
    zhandle_t *ann = open_session(argv[1]), *bob = open_session(argv[1]);
    nodes(ann);
    transactions(ann);
    permissions(ann, bob);
    pipeline(ann);
    printf("@ok nodes of all kinds, transactions, ACLs and %d pipelined requests\n", 2 * PIPELINED);
    failover(ann, bob);
    puts("@ok a session, its node and its watch outlive their server and the leader");
    OK(zookeeper_close(bob));
    return 0;
}
