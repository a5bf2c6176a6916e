<?php

// Dispatches jobs in each way that release 0.6.0 offers in Laravel. It runs in the application of that release's tests.

declare(strict_types=1);

use App\Task;
use Illuminate\Bus\Queueable;
use Illuminate\Contracts\Queue\ShouldQueue;
use Illuminate\Mail\Mailable;
use Illuminate\Notifications\AnonymousNotifiable;
use Illuminate\Notifications\ChannelManager;
use Illuminate\Notifications\Notification;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;

dispatch(new Task('retried', ['throw new DomainException()'], tries: 2));
dispatch(new Task('large', ['//' . str_repeat('x', 600_000)], ['key' => 'acme', 'priority' => 'low', 'meta.shop' => 'a']));
foreach (['dropped', 'debounced'] as $name) {
    dispatch(new Task($name, [], ['unique' => 'doc', 'debounce' => '10ms']));
}
dispatch(new Task('released', ['$job->release()'], tries: 2));
DB::transaction(fn () => dispatch(new Task('committed'))->afterCommit());
Queue::bulk([new Task('bulk')]);
Bus::chain([new Task('first'), new Task('second')])->dispatch();
Bus::batch([new Task('batched')])->dispatch();

class Listener implements ShouldQueue
{
    public string $queue = 'resize';

    public function handle(): void
    {
    }

    public function gearmeshOptions(stdClass $event): array
    {
        return ['unique' => $event->name];
    }
}

class Letter extends Mailable
{
    use Queueable;

    public function gearmeshOptions(): array
    {
        return ['unique' => 'letter'];
    }
}

class Notice extends Notification implements ShouldQueue
{
    use Queueable;

    public function via(): array
    {
        return ['mail', 'sms'];
    }

    public function gearmeshOptions(AnonymousNotifiable $recipient, string $channel): array
    {
        return ['unique' => 'notice', 'key' => $channel];
    }
}

// The unique keys join the jobs of the second round to the four of the first. No worker takes them.
app('events')->listen(stdClass::class, Listener::class);
foreach ([1, 2] as $round) {
    event((object) ['name' => 'event']);
    (new Letter())->onQueue('resize')->queue(app('queue'));
    (new ChannelManager(app()))->send((new AnonymousNotifiable())->route('mail', 'ann'), (new Notice())->onQueue('resize'));
}
Queue::size('resize') === 4 || exit(1);

// This socket accepts a request and never responds.
$silent = stream_socket_server('tcp://127.0.0.1:0');
$doubted = Gearmesh\Client::newId();
try {
    (new Gearmesh\Client('gearmesh://' . stream_socket_get_name($silent, false), ['timeout' => 1]))->submit('resize', '', ['id' => $doubted]);
    exit(1);
} catch (Gearmesh\GearmeshException $error) {
    $error->mayBeApplied && $error->jobId === $doubted || exit(1);
}

$client = new Gearmesh\Client(getenv('GEARMESH_URL'), ['timeout' => 60]);
$id = Gearmesh\Client::newId();
$client->submit('resize', '{}', ['id' => $id, 'key' => 'acme'], 'application/json') === $id || exit(1);
$client->submitMany('resize', [['{}', []], ['{}', ['delay' => '1h']]], 'application/json');
try {
    $client->submit('resize', '', ['priority' => 'none']);
} catch (Gearmesh\GearmeshException $error) {
    echo $error->reason, $error->mayBeApplied ? ' unknown' : '';
}
