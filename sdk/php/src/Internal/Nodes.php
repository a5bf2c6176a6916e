<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

/**
 * The order in which a connection tries the nodes. Each web request of PHP begins without memory, so a node that has let a call wait
 * is marked with an empty folder, which all processes of the user see. A marked node comes last, until it has served a call.
 */
final class Nodes
{
    /** @var list<string> */
    private array $origins;
    /** @var array<string, int> the time of each known mark, by origin */
    private array $marks = [];

    /** @param list<string> $origins */
    public function __construct(array $origins)
    {
        // The whole order is random, so that the processes of a lost node spread over all others. `shuffle` would change the
        // sequence of a program that has called `mt_srand`.
        for ($last = count($origins) - 1; $last > 0; $last--) {
            $other = random_int(0, $last);
            [$origins[$last], $origins[$other]] = [$origins[$other], $origins[$last]];
        }
        clearstatcache();
        foreach (count($origins) > 1 ? $origins : [] as $origin) {
            $this->marks += @is_dir($path = self::markOf($origin)) ? [$origin => (int) @filemtime($path)] : [];
        }
        usort($origins, fn (string $one, string $other): int => ($this->marks[$one] ?? 0) <=> ($this->marks[$other] ?? 0));
        $this->origins = $origins;
    }

    public function current(): string
    {
        return $this->origins[0];
    }

    public function served(string $origin): void
    {
        if (isset($this->marks[$origin])) {
            unset($this->marks[$origin]);
            @rmdir(self::markOf($origin));
        }
    }

    public function failed(string $origin, bool $wasSlow): void
    {
        if ($origin === $this->origins[0]) {
            $this->origins = [...array_slice($this->origins, 1), $origin];
        }
        if ($wasSlow && count($this->origins) > 1) {
            $this->marks[$origin] = time();
            // Unlike `touch`, these calls follow no link that another user has put into the shared folder.
            @rmdir(self::markOf($origin));
            @mkdir(self::markOf($origin), 0o700);
        }
    }

    private static function markOf(string $origin): string
    {
        // A container with a read-only file system still has /dev/shm.
        $folder = @is_writable(sys_get_temp_dir()) ? sys_get_temp_dir() : '/dev/shm';
        return sprintf('%s/gearmesh-silent-%d-%s', $folder, function_exists('posix_geteuid') ? posix_geteuid() : 0, rawurlencode($origin));
    }
}
