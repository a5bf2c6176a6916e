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
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('rejected', NULL, NULL, NULL, '{"priority": 5}', 1, '2e15a779-4507-4bbc-98a1-3c87d0820f9b', '2026-12-28 01:54:53.547615+00', NULL, 'INVALID_FIELD: options.priority: expected a string', NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('empty', NULL, NULL, NULL, NULL, 2, 'bbdfcf6d-8260-4770-888e-81bdb5ae72c3', '2026-12-28 01:54:54.313208+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('json', '{"größe":[1.5,null,"it''s"]}', NULL, NULL, '{"runAt": "2026-12-28T06:54:51.419Z"}', 3, '727a1364-8892-43df-86d4-ffc13f811f47', '2026-12-28 01:54:54.315256+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('text', NULL, '\x74657874', NULL, '{"delayMs": 32400000, "groupId": "order-17", "contentType": "text/plain; charset=utf-8"}', 4, 'da0beff4-c7e2-400a-8af3-0438ebee4643', '2026-12-28 01:54:54.316722+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('bytes', NULL, '\x00275cff', 'tenant', '{"retry": {"jitter": 0.25, "multiplier": 1.5, "maxAttempts": 7, "maxBackoffMs": 90000, "initialBackoffMs": 1500}, "unique": {"fromEnd": true, "windowMs": 3600000}, "metadata": {"origin": "outbox"}, "priority": "high", "uniqueKey": "unique", "contentType": "image/png", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "runTimeoutMs": 45000, "startDeadline": "2026-12-30T03:54:51.419Z", "resultRetentionMs": 7200000}', 5, 'c7618167-a44b-41ff-b9a7-4fa8fac312e0', '2026-12-28 01:54:54.318543+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('defined', '{"n":3}', NULL, '3', '{"longRetry": true}', 6, 'b79bac8c-5562-4a23-aa62-14c620eb2637', '2026-12-28 01:54:54.320635+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('callback', NULL, '\x78', NULL, '{"after": {"on": "ended", "groupId": "order-17"}, "contentType": "text/plain; charset=utf-8"}', 7, '4173c37f-93af-4e3f-be24-0be1e7de2d29', '2026-12-28 01:54:54.321865+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('debounced', NULL, '\x6669727374', NULL, '{"debounce": {"ms": 10800000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 8, 'fafc76bc-c898-4eb5-8c29-47e8b3448cab', '2026-12-28 01:54:54.322972+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('throttled', NULL, '\x6669727374', NULL, '{"throttle": {"ms": 3600000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 9, '289a2d50-158a-40cd-bad7-c9430b47f322', '2026-12-28 01:54:54.324097+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('once', NULL, '\x6669727374', NULL, '{"contentType": "text/plain; charset=utf-8", "idempotencyKey": "k"}', 10, '638bb7ff-2d2a-46d6-9cca-327107f0ef15', '2026-12-28 01:54:54.325153+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('debounced', NULL, '\x7365636f6e64', NULL, '{"debounce": {"ms": 10800000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 11, '94f7ed5f-469d-4587-b8c3-b5671395fb34', '2026-12-28 01:54:54.32644+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('throttled', NULL, '\x7365636f6e64', NULL, '{"throttle": {"ms": 3600000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 12, '7b31b63d-90d4-4c00-9d88-4522f51f6d5a', '2026-12-28 01:54:54.327516+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('once', NULL, '\x7365636f6e64', NULL, '{"contentType": "text/plain; charset=utf-8", "idempotencyKey": "k"}', 13, 'c0810db1-5705-4f70-9b2e-9d65941e3876', '2026-12-28 01:54:54.328505+00', NULL, NULL, NULL);
SELECT pg_catalog.setval('public.gearmesh_outbox_id_seq', 13, true);
ALTER TABLE ONLY public.gearmesh_outbox
    ADD CONSTRAINT gearmesh_outbox_pkey PRIMARY KEY (id);
CREATE INDEX gearmesh_outbox_errors ON public.gearmesh_outbox USING btree (function, key, id) WHERE (error IS NOT NULL);
CREATE TRIGGER wake_relay AFTER INSERT ON public.gearmesh_outbox FOR EACH STATEMENT EXECUTE FUNCTION public.gearmesh_outbox_notify();
