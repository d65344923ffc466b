<?php
// The workloads for configurations in PHP. application.ts describes the lines that they print. Each operation connects
// anew, as each request of a web application does.

namespace Drive;

const INTERVAL_MS = 200;

function nowMs(): int
{
    return (int) (microtime(true) * 1000);
}

/** Yields the start time and the result of each call that succeeds. */
function resultsOf(callable $operation): \Generator
{
    while (!file_exists('finish')) {
        $startMs = nowMs();
        try {
            $result = $operation(\connect());
            yield $startMs => $result;
        } catch (\Exception $error) {
            echo 'error ', nowMs(), ' ', $error->getMessage(), "\n";
        }
        usleep(max(0, $startMs + INTERVAL_MS - nowMs()) * 1000);
    }
}

function count(): void
{
    $last = 0;
    foreach (resultsOf(fn ($redis) => $redis->incr(getenv('CASE'))) as $startMs => $value) {
        // PhpRedis returns false for an error reply.
        if ($value === false) continue;
        if ($value <= $last) throw new \Error("an acknowledged write is lost: $value follows $last");
        $last = $value;
        echo "counted $value\nok $startMs ", nowMs(), "\n";
    }
}

function read(): void
{
    foreach (resultsOf(fn ($redis) => $redis->get('greeting')) as $startMs => $value) {
        if ($value !== 'hello') throw new \Error("$value instead of hello");
        echo "ok $startMs ", nowMs(), "\n";
    }
}
