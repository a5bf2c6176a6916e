# Foreground jobs with Perl's Gearman modules. Arguments: CLIENT_SERVER WORKER_SERVER FUNCTION WARM COUNTED PACE_MS.
# Prints the duration of each counted job in milliseconds.
use strict;
use warnings;
use Gearman::Client;
use Gearman::Worker;
use Time::HiRes qw(sleep time);

my ($client_server, $worker_server, $function, $warm, $counted, $pace_ms) = @ARGV;
my $pid = fork // die "fork: $!";
if ($pid == 0) {
    my $worker = Gearman::Worker->new(job_servers => [$worker_server]);
    $worker->register_function($function => sub { $_[0]->arg });
    $worker->work while 1;
}
END { kill 'KILL', $pid if $pid }

my $client = Gearman::Client->new(job_servers => [$client_server]);
for my $number (1 .. $warm + $counted) {
    my $began = time;
    $client->do_task($function, 'x' x 100) or die "job $number has no result";
    next if $number <= $warm;
    print 1000 * (time - $began), "\n";
    sleep $pace_ms / 1000;
}
