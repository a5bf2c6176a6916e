<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

/** The worker's end of the pipe to its `HeartbeatProcess`. PHP runs no signal handler during a blocking call, so a timer would not do. */
final class Heartbeat
{
    /** @var array<int, self> by the id of the worker's process */
    private static array $started = [];

    /** @var resource */
    private $process;
    /** @var resource */
    private $pipe;
    private readonly int $pid;
    private ?Settings $selected = null;

    /** Starts the process unless it runs. */
    public static function ofThisProcess(): self
    {
        $known = self::$started[(int) getmypid()] ?? null;
        $isRunning = $known !== null && is_resource($known->process) && proc_get_status($known->process)['running'];
        return $isRunning ? $known : self::$started[(int) getmypid()] = new self();
    }

    private function __construct()
    {
        if (!function_exists('proc_open') || PHP_OS_FAMILY === 'Windows') {
            throw new \RuntimeException('Gearmesh: a worker needs a Unix system, and proc_open must not be in disable_functions');
        }
        $this->pid = (int) getmypid();
        $php = PHP_SAPI === 'cli' ? PHP_BINARY : PHP_BINDIR . '/php';
        $ini = php_ini_loaded_file();
        $command = [$php, ...($ini === false ? [] : ['-c', $ini]), '-d', 'auto_prepend_file=', __DIR__ . '/heartbeat-main.php', "$this->pid"];
        $pipes = [];
        // Standard output can have warnings of PHP.
        // @mago-expect analysis:possibly-invalid-argument (its stub has only three descriptors)
        $process = proc_open($command, [0 => ['pipe', 'r'], 3 => ['pipe', 'w']], $pipes);
        /** @var array<int, resource> $pipes */
        if ($process === false || fgets($pipes[3]) !== "ready\n") {
            throw new \RuntimeException("Gearmesh: the heartbeat did not start: check that $php runs, and that php.ini loads curl");
        }
        $this->process = $process;
        $this->pipe = $pipes[0];
        register_shutdown_function($this->stop(...));
    }

    /** Sets the cluster of the following requests. */
    public function select(Settings $settings): void
    {
        if ($settings !== $this->selected) {
            $this->send('select', $settings->url, $settings->options);
            $this->selected = $settings;
        }
    }

    /** Calls a method of the `HeartbeatProcess`. Has no effect in a forked child, or if that process was killed. */
    public function send(string $method, mixed ...$arguments): void
    {
        if ($this->pid === getmypid() && is_resource($this->pipe)) {
            @fwrite($this->pipe, json_encode([$method, $arguments], JSON_INVALID_UTF8_SUBSTITUTE | JSON_THROW_ON_ERROR) . "\n");
        }
    }

    private function stop(): void
    {
        if ($this->pid !== getmypid()) {
            return;
        }
        $error = error_get_last();
        $isFatal = $error !== null && ($error['type'] & (E_ERROR | E_PARSE | E_COMPILE_ERROR | E_USER_ERROR)) !== 0;
        $this->send('stop', $isFatal ? "$error[message] in $error[file]:$error[line]" : null);
        proc_close($this->process);
    }
}
