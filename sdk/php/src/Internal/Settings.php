<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

/** The checked content of a URL. Its errors never quote the URL, which can contain a token. */
final class Settings
{
    private const TEXTS = ['namespace', 'token', 'token_file', 'ca', 'cert', 'key', 'queue_name', 'auto_setup'];
    /** Default and minimum of each option in seconds. */
    private const SECONDS = ['timeout' => [10, 1], 'lease' => [30, 3], 'block_for' => [0, 0]];
    private const ENDPOINT = '/^([\w.-]+|\[[\da-f:]+\])(:\d+)?$/iD';

    /** @var list<string> scheme, host and port of each node */
    public readonly array $origins;
    /** @var array<string, string> */
    public readonly array $options;

    /** @param array<mixed> $defaults options that the URL can replace */
    public function __construct(#[\SensitiveParameter] public readonly string $url, #[\SensitiveParameter] array $defaults)
    {
        $parts = [];
        if (!preg_match('~^gearmesh(\+tls|)://([^/?]+)/?([^?]*)\??(.*)$~D', $url, $parts)) {
            self::refuse('the URL must have the form gearmesh://HOST:PORT,HOST:PORT or gearmesh+tls://HOST:PORT,HOST:PORT');
        }
        [, $tls, $endpoints, $queue, $query] = $parts;
        $this->options = self::optionsOf($queue === '' ? $query : "queue_name=$queue&$query", $defaults);
        foreach (['ca', 'cert', 'key'] as $name) {
            if ($tls === '' && isset($this->options[$name])) {
                self::refuse("the option $name needs a URL with gearmesh+tls://");
            }
        }
        $this->origins = array_map(fn (string $one): string => $this->originOf($one, $tls !== ''), explode(',', $endpoints));
    }

    /** The queues of all applications have the same names. With other drivers, each application has its own database or prefix. */
    public function requireNamespace(): void
    {
        if (!isset($this->options['namespace'])) {
            self::refuse('add ?namespace=NAME to the URL, so that applications stay apart. Earlier jobs are in the namespace default');
        }
    }

    /** @param key-of<self::SECONDS> $name */
    public function seconds(string $name): int
    {
        return (int) ($this->options[$name] ?? self::SECONDS[$name][0]);
    }

    /** Reads the file at each call, so that a rotation needs no restart. Returns '' without a token. */
    public function token(): string
    {
        $file = $this->options['token_file'] ?? null;
        $token = trim($file === null ? $this->options['token'] ?? '' : (string) file_get_contents($file));
        return preg_match('/[^!-~]/', $token) ? self::refuse('the token must be one word of ASCII characters') : $token;
    }

    /**
     * @param array<mixed> $defaults
     * @return array<string, string>
     */
    private static function optionsOf(#[\SensitiveParameter] string $query, #[\SensitiveParameter] array $defaults): array
    {
        $known = [...self::TEXTS, ...array_keys(self::SECONDS)];
        foreach (array_filter(explode('&', $query)) as $pair) {
            [$name, $value] = array_pad(explode('=', $pair, 2), 2, '');
            $defaults[$name] = rawurldecode($value);
        }
        foreach (array_diff(array_keys($defaults), $known) as $name) {
            self::refuse("remove the unknown option $name; the options are " . implode(', ', $known));
        }
        if (($defaults['namespace'] ?? null) === '') {
            self::refuse('the option namespace must not be empty');
        }
        $defaults['namespace'] ??= trim((string) ($_ENV['GEARMESH_NAMESPACE'] ?? getenv('GEARMESH_NAMESPACE')));
        $options = array_filter(array_map(strval(...), $defaults), static fn (string $value): bool => $value !== '');
        foreach ($options as $name => $value) {
            $min = self::SECONDS[$name][1] ?? null;
            if ($min !== null && (!preg_match('/^\d+$/D', $value) || (int) $value < $min)) {
                self::refuse("the option $name must be a whole number of seconds, at least $min");
            }
            if (in_array($name, ['token_file', 'ca', 'cert', 'key'], true) && !is_readable($value)) {
                self::refuse("the option $name must be the path of a file that this user can read");
            }
        }
        /** @var array<string, string> */
        return $options;
    }

    private function originOf(#[\SensitiveParameter] string $endpoint, bool $hasTls): string
    {
        $parts = [];
        if (!preg_match(self::ENDPOINT, trim($endpoint), $parts)) {
            self::refuse('each node in the URL must be HOST or HOST:PORT; a token belongs in the option token');
        }
        if (!$hasTls && !preg_match('/^(localhost|127(\.\d+){3}|\[::1\])$/', $parts[1]) && $this->token() !== '') {
            self::refuse('a token is not sent in plain text to another machine: use gearmesh+tls://');
        }
        return ($hasTls ? 'https://' : 'http://') . $parts[1] . ($parts[2] ?? ':7732');
    }

    private static function refuse(string $problem): never
    {
        throw new \InvalidArgumentException("Gearmesh: $problem");
    }
}
