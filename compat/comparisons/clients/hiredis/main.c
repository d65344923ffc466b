/* hiredis: commands, pipelines, binary values; before, while and after the leader dies. */
#include <hiredis/hiredis.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { CYCLES_BEFORE = 15, CYCLES_AFTER = 15, AFTER_SECONDS = 4, PORTS_MAX = 8 };

static redisContext *clients[PORTS_MAX];
static int clientCount = 0;

static void fail(const char *what, const char *found) {
    printf("{\"event\":\"failed\",\"error\":\"%s: %s\"}\n", what, found);
    exit(1);
}

static double seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void connectTo(const char *ports) {
    const struct timeval timeout = {30, 0};
    char *words = strdup(ports);
    for (char *port = strtok(words, ","); port != NULL && clientCount < PORTS_MAX; port = strtok(NULL, ",")) {
        redisContext *client = redisConnectWithTimeout("127.0.0.1", atoi(port), timeout);
        if (client == NULL || client->err) fail("connect", client == NULL ? "no memory" : client->errstr);
        redisSetTimeout(client, timeout);
        clients[clientCount++] = client;
    }
    free(words);
}

/* The reply as text: integers as digits, null as "(nil)". */
static const char *call(int client, const char *format, ...) {
    static char text[256];
    va_list arguments;
    va_start(arguments, format);
    redisReply *reply = redisvCommand(clients[client % clientCount], format, arguments);
    va_end(arguments);
    if (reply == NULL) fail("no reply", clients[client % clientCount]->errstr);
    if (reply->type == REDIS_REPLY_INTEGER) snprintf(text, sizeof text, "%lld", reply->integer);
    else snprintf(text, sizeof text, "%s", reply->type == REDIS_REPLY_NIL ? "(nil)" : reply->str);
    freeReplyObject(reply);
    return text;
}

static void same(const char *found, const char *expected) {
    if (strcmp(found, expected) != 0) fail(expected, found);
}

static void basic(void) {
    const int last = clientCount - 1;
    same(call(0, "FLUSHALL"), "OK");
    same(call(0, "SET %s %b", "k", "v\0w", (size_t)3), "OK");
    same(call(last, "STRLEN k"), "3");
    same(call(last, "SET k w NX PX 30000"), "(nil)");
    same(call(0, "EVAL %s 1 n 7", "return redis.call('incrby', KEYS[1], ARGV[1])"), "7");
    for (int i = 0; i < 100; i++) redisAppendCommand(clients[last], "INCR n");
    for (int i = 0; i < 100; i++) {
        redisReply *reply;
        if (redisGetReply(clients[last], (void **)&reply) != REDIS_OK) fail("pipeline", clients[last]->errstr);
        if (reply->integer != 8 + i) fail("pipeline", "wrong count");
        freeReplyObject(reply);
    }
    printf("{\"event\":\"done\",\"summary\":\"commands, pipelines, scripts over %d nodes\"}\n", clientCount);
}

static void failover(void) {
    struct pollfd input = {STDIN_FILENO, POLLIN, 0};
    int before = 0, after = 0;
    double slowest = 0, killedAt = 0;
    call(0, "DEL failover");
    while (killedAt == 0 || after < CYCLES_AFTER || seconds() - killedAt < AFTER_SECONDS) {
        if (killedAt == 0 && poll(&input, 1, 0) > 0) killedAt = seconds();
        const int cycle = before + after + 1;
        const double start = seconds();
        if (atoi(call(cycle, "INCR failover")) != cycle) fail("INCR", "wrong count");
        if (seconds() - start > slowest) slowest = seconds() - start;
        if (killedAt != 0) after++;
        else if (++before == CYCLES_BEFORE) puts("{\"event\":\"ready\"}");
        usleep(5000);
    }
    printf("{\"event\":\"done\",\"summary\":\"%d cycles before and %d after the kill, slowest %.0f ms\"}\n", before, after, slowest * 1000);
}

int main(int count, char **words) {
    if (count < 3) return 1;
    setvbuf(stdout, NULL, _IOLBF, 0);
    connectTo(words[2]);
    if (strcmp(words[1], "basic") == 0) basic();
    else failover();
    return 0;
}
