# Perl's Redis: commands, transactions, scripts; before, while and after the leader dies.
use strict;
use warnings;
use IO::Select;
use JSON::PP;
use Redis;
use Time::HiRes qw(sleep time);

use constant { CYCLES_BEFORE => 15, CYCLES_AFTER => 15, AFTER_SECONDS => 4 };
$| = 1;

sub say_line { print encode_json({@_}), "\n" }

sub same {
    my ($found, $expected) = map { encode_json([$_]) } @_;
    die "$found instead of $expected\n" if $found ne $expected;
}

sub connect_to { Redis->new(server => "127.0.0.1:$_[0]", read_timeout => 30) }

sub basic {
    my @ports = @_;
    my ($first, $last) = map { connect_to($_) } @ports[0, -1];
    $first->flushall;
    same($first->set('k', 'v'), 'OK');
    same($last->get('k'), 'v');
    same($last->set('k', 'w', 'NX', 'PX', 30000), undef);
    $first->multi;
    $first->incr('n');
    $first->hset('h', 'f', 1);
    same([$first->exec], ['1', '1']);
    same({ $last->hgetall('h') }, { f => '1' });
    same($last->eval("return redis.call('incrby', KEYS[1], ARGV[1])", 1, 'n', 6), '7');
    my @found;
    $first->incr('piped', sub { push @found, $_[0] }) for 1 .. 3;
    $first->wait_all_responses;
    same(\@found, ['1', '2', '3']);
    return 'commands, pipelines, transactions, scripts over ' . @ports . ' nodes';
}

sub failover {
    my @clients = map { connect_to($_) } @_;
    my ($before, $after, $slowest, $killed_at) = (0, 0, 0, undef);
    my $input = IO::Select->new(\*STDIN);
    $clients[0]->del('failover');
    until (defined $killed_at && $after >= CYCLES_AFTER && time - $killed_at > AFTER_SECONDS) {
        $killed_at = time if !defined $killed_at && $input->can_read(0);
        my $start = time;
        my $cycle = $before + $after + 1;
        same($clients[$cycle % @clients]->incr('failover'), "$cycle");
        my $took = time - $start;
        $slowest = $took if $took > $slowest;
        if (defined $killed_at) { $after++ }
        elsif (++$before == CYCLES_BEFORE) { say_line(event => 'ready') }
        sleep(0.005);
    }
    return sprintf '%d cycles before and %d after the kill, slowest %d ms', $before, $after, $slowest * 1000;
}

my ($mode, $ports) = @ARGV;
my $summary = eval { ($mode eq 'basic' ? \&basic : \&failover)->(split /,/, $ports) };
if (defined $summary) { say_line(event => 'done', summary => $summary) }
else { say_line(event => 'failed', error => "$@"); exit 1 }
