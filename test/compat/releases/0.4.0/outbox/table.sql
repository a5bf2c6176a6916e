CREATE FUNCTION public.gearmesh_outbox_notify() RETURNS trigger
    LANGUAGE plpgsql
    AS $$BEGIN NOTIFY gearmesh_outbox; RETURN NULL; END$$;
CREATE TABLE public.gearmesh_outbox (
    function text NOT NULL,
    payload json,
    payload_bytes bytea,
    key text,
    options jsonb,
    id bigint NOT NULL,
    nonce uuid DEFAULT gen_random_uuid() NOT NULL,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    renewed_at timestamp with time zone,
    error text,
    retry_at timestamp with time zone,
    CONSTRAINT function_has_1_to_255_bytes CHECK (((octet_length(function) >= 1) AND (octet_length(function) <= 255))),
    CONSTRAINT key_has_at_most_255_bytes CHECK ((octet_length(key) <= 255)),
    CONSTRAINT options_is_an_object CHECK ((jsonb_typeof(options) = 'object'::text)),
    CONSTRAINT payload_or_payload_bytes CHECK (((payload IS NULL) OR (payload_bytes IS NULL))),
    CONSTRAINT row_has_at_most_16_mib CHECK ((((COALESCE(pg_column_size(payload), 0) + COALESCE(pg_column_size(payload_bytes), 0)) + COALESCE(pg_column_size(options), 0)) <= 16777216))
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='10000', vacuum_truncate='false');
ALTER TABLE ONLY public.gearmesh_outbox ALTER COLUMN payload SET STORAGE EXTERNAL;
ALTER TABLE ONLY public.gearmesh_outbox ALTER COLUMN payload_bytes SET STORAGE EXTERNAL;
ALTER TABLE ONLY public.gearmesh_outbox ALTER COLUMN options SET STORAGE EXTERNAL;
COMMENT ON TABLE public.gearmesh_outbox IS 'gearmesh outbox, layout 1';
ALTER TABLE public.gearmesh_outbox ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME public.gearmesh_outbox_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('rejected', NULL, NULL, NULL, '{"priority": 5}', 1, '81974bca-c066-40fa-b3b2-d317c760d2d0', '2026-12-29 19:03:09.368454+00', NULL, 'INVALID_FIELD: options.priority: expected a string', NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('empty', NULL, NULL, NULL, NULL, 2, 'd972f3c1-edc0-4aa7-ae62-dc7813800ee4', '2026-12-29 19:03:11.551984+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('json', '{"größe":[1.5,null,"it''s"]}', NULL, NULL, '{"runAt": "2026-12-30T00:03:01.931Z"}', 3, 'b7fe7efc-e9bb-4193-b38a-fb5362a090e3', '2026-12-29 19:03:11.573456+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('text', NULL, '\x74657874', NULL, '{"delayMs": 32400000, "groupId": "order-17", "contentType": "text/plain; charset=utf-8"}', 4, '0b97aaf0-b162-41c2-9442-1b837d72f8ad', '2026-12-29 19:03:11.609089+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('bytes', NULL, '\x00275cff', 'tenant', '{"retry": {"jitter": 0.25, "multiplier": 1.5, "maxAttempts": 7, "maxBackoffMs": 90000, "initialBackoffMs": 1500}, "unique": {"fromEnd": true, "windowMs": 3600000}, "metadata": {"origin": "outbox"}, "priority": "high", "uniqueKey": "unique", "contentType": "image/png", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "runTimeoutMs": 45000, "startDeadline": "2026-12-31T21:03:01.931Z", "resultRetentionMs": 7200000}', 5, 'd8d2b123-9bbf-4d8d-b765-47f50ebf7f40', '2026-12-29 19:03:11.64995+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('defined', '{"n":3}', NULL, '3', '{"longRetry": true}', 6, '9b2c6a78-5882-4cd5-bb60-57040eec2c89', '2026-12-29 19:03:11.660053+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('callback', NULL, '\x78', NULL, '{"after": {"on": "ended", "groupId": "order-17"}, "contentType": "text/plain; charset=utf-8"}', 7, 'eb45a420-8e7d-41cc-9819-57d7757718b3', '2026-12-29 19:03:11.670965+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('debounced', NULL, '\x6669727374', NULL, '{"debounce": {"ms": 10800000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 8, 'c93d507d-cfea-4adb-a1ad-e717906a4547', '2026-12-29 19:03:11.674711+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('throttled', NULL, '\x6669727374', NULL, '{"throttle": {"ms": 3600000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 9, '774a3df2-d71b-4310-aa93-099ff5e5b912', '2026-12-29 19:03:11.676424+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('once', NULL, '\x6669727374', NULL, '{"contentType": "text/plain; charset=utf-8", "idempotencyKey": "k"}', 10, 'b62c3b22-e36c-4f53-9f1e-83bd1c1596fc', '2026-12-29 19:03:11.678419+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('debounced', NULL, '\x7365636f6e64', NULL, '{"debounce": {"ms": 10800000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 11, 'ede2fe2c-2167-4ff9-8b88-203e44e20b31', '2026-12-29 19:03:11.682583+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('throttled', NULL, '\x7365636f6e64', NULL, '{"throttle": {"ms": 3600000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 12, 'dfb04e9a-ebd4-49d8-9e61-69c5c52d0955', '2026-12-29 19:03:11.686721+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('once', NULL, '\x7365636f6e64', NULL, '{"contentType": "text/plain; charset=utf-8", "idempotencyKey": "k"}', 13, 'dc64f991-077a-4d09-afbb-51299e8d9208', '2026-12-29 19:03:11.690968+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('costly', NULL, '\x78', NULL, '{"retry": {"atMostOnce": true}, "metadata": {"gearmesh-cost": "40"}, "contentType": "text/plain; charset=utf-8"}', 14, '028f3f49-67b0-4088-aef3-7ad49e655268', '2026-12-29 19:03:11.69452+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('order-17', NULL, NULL, NULL, '{"closeGroup": true}', 15, 'd0aa595f-02de-4eb2-bbd3-9c8b8978bc3c', '2026-12-29 19:03:11.698427+00', NULL, NULL, NULL);
SELECT pg_catalog.setval('public.gearmesh_outbox_id_seq', 15, true);
ALTER TABLE ONLY public.gearmesh_outbox
    ADD CONSTRAINT gearmesh_outbox_pkey PRIMARY KEY (id);
CREATE INDEX gearmesh_outbox_errors ON public.gearmesh_outbox USING btree (function, key, id) WHERE (error IS NOT NULL);
CREATE TRIGGER wake_relay AFTER INSERT ON public.gearmesh_outbox FOR EACH STATEMENT EXECUTE FUNCTION public.gearmesh_outbox_notify();
