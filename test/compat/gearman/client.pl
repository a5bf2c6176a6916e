# Client and worker with Perl's Gearman modules, for gearman-clients.test.ts. Arguments:
#   work SERVERS FUNCTION | call SERVERS FUNCTION PAYLOAD [UNIQUE] | background SERVERS FUNCTION PAYLOAD
#   | several SERVERS FUNCTION COUNT
# With the variables TLS_CA, TLS_CERT and TLS_KEY, which name PEM files, it uses TLS.
use strict;
use warnings;
use Gearman::Client;
use Gearman::Task;
use Gearman::Worker;

my ($verb, $servers, $function, $payload, $unique) = @ARGV;
my @servers = split /,/, $servers;
if ($ENV{TLS_CA}) {
    my %tls = (use_ssl => 1, ca_file => $ENV{TLS_CA}, cert_file => $ENV{TLS_CERT}, key_file => $ENV{TLS_KEY});
    @servers = map { my ($host, $port) = split /:/; +{ host => $host, port => $port, %tls } } @servers;
}
$| = 1;

if ($verb eq 'work') {
    my $worker = Gearman::Worker->new(job_servers => \@servers);
    $worker->register_function($function => sub {
        my $job = shift;
        die "as asked\n" if $job->arg eq 'fail';
        $job->set_status(1, 2);
        return scalar reverse $job->arg;
    });
    $worker->work while 1;
}
my $client = Gearman::Client->new(job_servers => \@servers);
if ($verb eq 'call') {
    my $result;
    my @seen;
    my $tasks = $client->new_task_set;
    $tasks->add_task(Gearman::Task->new($function, \$payload, {
        uniq        => $unique,
        on_complete => sub { $result = ${ $_[0] } },
        on_fail     => sub { $result = 'FAILED' },
        on_status   => sub { push @seen, "status $_[0]/$_[1]" },
    }));
    $tasks->wait(timeout => 20);
    print STDERR join(', ', @seen), "\n";
    print $result // 'NOTHING';
} elsif ($verb eq 'several') {
    my $tasks = $client->new_task_set;
    $tasks->add_task($function, $_, { on_complete => sub { print ${ $_[0] } } }) for 1 .. $payload;
    $tasks->wait(timeout => 20);
} elsif ($verb eq 'background') {
    print $client->dispatch_background($function, \$payload, {});
}
