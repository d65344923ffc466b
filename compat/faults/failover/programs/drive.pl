# The workload for configurations in Perl. application.ts describes the lines that it prints.
package Drive;

use strict;
use warnings;
use List::Util qw(max);
use Time::HiRes qw(sleep time);

my $INTERVAL_MS = 200;
$| = 1;

sub now_ms { int(time * 1000) }

sub count {
    my ($connect) = @_;
    my ($redis, $last) = (undef, 0);
    until (-e 'finish') {
        my $start_ms = now_ms();
        my $value = eval { ($redis //= $connect->())->incr($ENV{CASE}) };
        if (defined $value) {
            die "an acknowledged write is lost: $value follows $last" unless $value > $last;
            $last = $value;
            print "counted $value\nok $start_ms ", now_ms(), "\n";
        } else {
            print 'error ', now_ms(), " $@\n";
            undef $redis;
        }
        sleep(max(0, $start_ms + $INTERVAL_MS - now_ms()) / 1000);
    }
}

1;
