<?php
/** What setup.mjs is for programs in JavaScript: the talk with the runner, which kills a leader while the program works. */
declare(strict_types=1);

const CYCLES_BEFORE = 15;
const CYCLES_AFTER = 15;
const AFTER_SECONDS = 4;

ini_set('display_errors', 'stderr');

function say(array $line): void
{
    echo json_encode($line, JSON_INVALID_UTF8_SUBSTITUTE), "\n";
}

function same(mixed $found, mixed $expected): void
{
    if ($found !== $expected) {
        throw new Exception(json_encode($found) . ' instead of ' . json_encode($expected));
    }
}

/** Runs the function of the mode with the ports, and ends the process with the result. */
function run(array $modes): never
{
    [, $mode, $ports] = $_SERVER['argv'];
    try {
        say(['event' => 'done', 'summary' => $modes[$mode](array_map('intval', explode(',', $ports)))]);
        exit(0);
    } catch (Throwable $error) {
        say(['event' => 'failed', 'error' => (string) $error]);
        exit(1);
    }
}

/** Calls `cycle(number)` again and again, before, while and after the leader dies. */
function throughLeaderDeath(callable $cycle): string
{
    stream_set_blocking(STDIN, false);
    [$before, $after, $slowest, $killedAt] = [0, 0, 0.0, null];
    while ($killedAt === null || $after < CYCLES_AFTER || microtime(true) - $killedAt < AFTER_SECONDS) {
        if ($killedAt === null && fgets(STDIN) !== false) {
            $killedAt = microtime(true);
        }
        $start = microtime(true);
        $cycle($before + $after + 1);
        $slowest = max($slowest, microtime(true) - $start);
        if ($killedAt !== null) {
            $after++;
        } elseif (++$before === CYCLES_BEFORE) {
            say(['event' => 'ready']);
        }
        usleep(5000);
    }
    return "$before cycles before and $after after the kill, slowest " . round($slowest * 1000) . ' ms';
}
