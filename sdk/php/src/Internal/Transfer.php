<?php

declare(strict_types=1);

namespace Gearmesh\Internal;

/** One request to one node. */
final class Transfer
{
    // @mago-expect analysis:unavailable-constant (its stub has a wrong version for CURLOPT_CAINFO)
    private const TLS_FILES = ['ca' => CURLOPT_CAINFO, 'cert' => CURLOPT_SSLCERT, 'key' => CURLOPT_SSLKEY];

    public readonly string $token;
    private readonly \CurlHandle $curl;
    private bool $hasEnded = false;
    private ?string $failure = null;
    private int $movedBytes = -1;
    private float $movedAt = 0.0;

    /**
     * Returns once the request is sent, or has failed. It fails after `$patience` seconds without a connection after the look-up, or
     * after `$extra` further seconds without a byte. The time limits of curl itself would also end a large transfer that advances.
     *
     * @param ?string $body null for GET
     */
    public function __construct(
        private readonly \CurlMultiHandle $pool,
        Settings $settings,
        public readonly string $origin,
        string $target,
        ?string $body,
        string $type,
        private readonly float $patience,
        private readonly float $extra,
    ) {
        $this->token = $token = $settings->token();
        $this->curl = curl_init($origin . $target) ?: throw new \RuntimeException('Gearmesh: curl_init has failed');
        curl_setopt_array($this->curl, [
            CURLOPT_RETURNTRANSFER => true,
            CURLOPT_HEADER => true,
            CURLOPT_NOSIGNAL => true,
            CURLOPT_PROXY => '',
            CURLOPT_HTTP_VERSION => CURL_HTTP_VERSION_1_1,
            // curl omits a header without a value.
            CURLOPT_HTTPHEADER => ['Expect:', "Content-Type:$type", 'Authorization:' . ($token === '' ? '' : " Bearer $token")],
        ] + ($body === null ? [] : [CURLOPT_POSTFIELDS => $body]));
        foreach (array_intersect_key(self::TLS_FILES, $settings->options) as $name => $option) {
            curl_setopt($this->curl, (int) $option, $settings->options[$name]);
        }
        curl_multi_add_handle($pool, $this->curl);
        while ($this->advance() && $this->info(CURLINFO_REQUEST_SIZE) === 0) {
            curl_multi_select($pool, 0.05);
        }
    }

    /** Waits for the end of the transfer. */
    public function response(): Response
    {
        try {
            while ($this->advance()) {
                curl_multi_select($this->pool, 0.05);
            }
        } finally {
            curl_multi_remove_handle($this->pool, $this->curl);
        }
        if (curl_errno($this->curl) === CURLE_UNSUPPORTED_PROTOCOL) {
            return new Response(0, 'this is not the HTTP port of a node, which is 7732 by default', wasSent: false);
        }
        if ($this->failure !== null) {
            return new Response(0, $this->failure, wasSent: $this->info(CURLINFO_REQUEST_SIZE) > 0);
        }
        $bytes = (string) curl_multi_getcontent($this->curl);
        $headSize = $this->info(CURLINFO_HEADER_SIZE);
        return new Response($this->info(CURLINFO_RESPONSE_CODE), substr($bytes, $headSize), substr($bytes, 0, $headSize));
    }

    /** Does what is possible without waiting. Returns false once the transfer has ended. */
    private function advance(): bool
    {
        if ($this->hasEnded) {
            return false;
        }
        $running = $queued = 0;
        curl_multi_exec($this->pool, $running);
        /** @var array<string, mixed> $ended */
        $ended = curl_multi_info_read($this->pool, $queued) ?: [];
        // A signal handler can make a call in the middle of another one.
        if (($ended['handle'] ?? null) === $this->curl) {
            $this->failure = curl_errno($this->curl) === CURLE_OK ? null : curl_error($this->curl);
            $this->hasEnded = true;
            return false;
        }
        $moved = $this->info(CURLINFO_SIZE_UPLOAD_T) + $this->info(CURLINFO_SIZE_DOWNLOAD_T);
        $isSent = $this->info(CURLINFO_REQUEST_SIZE) > 0 || $this->info(CURLINFO_PRETRANSFER_TIME_T) > 0;
        // The resolver of the system has its own time limit, and curl waits for it in any case.
        $isLookingUp = !$isSent && $this->info(CURLINFO_NAMELOOKUP_TIME_T) === 0;
        $silenceMax = $isSent ? $this->patience + $this->extra : $this->patience;
        if ($moved !== $this->movedBytes || $isLookingUp) {
            $this->movedBytes = $moved;
            $this->movedAt = Connection::now();
        } elseif (Connection::now() >= $this->movedAt + $silenceMax) {
            $this->failure = sprintf('no answer for %.1f s', $silenceMax);
            $this->hasEnded = true;
        }
        return !$this->hasEnded;
    }

    private function info(int $option): int
    {
        return (int) curl_getinfo($this->curl, $option);
    }
}
