# The driver of the Perl libraries. tests/real_nodes/drivers.py explains what a driver does.
use strict;
use warnings;

my ($library, $mode, $timeout_ms, @addresses) = @ARGV;
my $timeout = $timeout_ms / 1000;

sub redis {
    require Redis;
    my @kinds = qw(cnx_timeout read_timeout write_timeout);
    my %where = $mode eq 'sentinel'
        ? (sentinels => [@addresses], service => 'mymaster', map { ("sentinels_$_" => $timeout) } @kinds)
        : (server => $addresses[0]);
    return Redis->new(%where, map { ($_ => $timeout) } @kinds);
}

sub memcached {
    require Cache::Memcached;
    return Cache::Memcached->new({ servers => \@addresses, connect_timeout => $timeout, select_timeout => $timeout });
}

my $client;

sub answer {
    my ($verb, $key, $value) = @_;
    $client //= $library eq 'Redis.pm' ? redis() : memcached();
    return $client->set($key, $value) ? 'stored' : 'error not stored' if $verb eq 'set';
    $value = $client->get($key);
    return defined $value ? "hit $value" : 'miss';
}

$| = 1;
$SIG{PIPE} = 'IGNORE';
while (my $line = <STDIN>) {
    my $reply = eval { answer(split ' ', $line) };
    if (!defined $reply) {
        $reply = 'error ' . $@ =~ tr/\r\n/  /r;
        undef $client;    # after a timeout, its connection may still bring the late reply
        push @addresses, shift @addresses;    # Redis.pm does not ask the next sentinel if one is frozen
    }
    print "$reply\n";
}
