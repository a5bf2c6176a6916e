<?php

declare(strict_types=1);

namespace App;

/** The work of the jobs in both frameworks. */
final class Script
{
    /** PHP code for `afterwards`. */
    public static string $afterwards = '';

    /** Appends a line to the journal that the tests read. Returns how often the journal has this line. */
    public static function note(string $line): int
    {
        $file = getenv('STATE') . '/journal';
        file_put_contents($file, "$line\n", FILE_APPEND);
        return count(array_keys(file($file, FILE_IGNORE_NEW_LINES), $line, true));
    }

    /** @param list<string> $tries PHP code for each start of the job; it can use `$job` */
    public static function run(string $name, array $tries, object $job): void
    {
        eval(($tries[self::note($name) - 1] ?? '') . ';');
    }

    /** The observers call this once a job has ended. */
    public static function afterwards(): void
    {
        [$code, self::$afterwards] = [self::$afterwards, ''];
        eval("$code;");
    }

    /** Blocks in one call of curl, in which PHP handles no signal, until the test answers or the time has passed. */
    public static function block(int $ms = 0): void
    {
        $curl = curl_init(getenv('GATE'));
        curl_setopt_array($curl, [CURLOPT_PROXY => '', CURLOPT_RETURNTRANSFER => true, CURLOPT_NOSIGNAL => true, CURLOPT_TIMEOUT_MS => $ms]);
        curl_exec($curl);
    }
}
