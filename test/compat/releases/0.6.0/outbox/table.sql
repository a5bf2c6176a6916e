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
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('rejected', NULL, NULL, NULL, '{"priority": 5}', 1, '3c30a603-ae65-4e63-a72b-c7d859765973', '2027-01-02 04:57:48.482218+00', NULL, 'INVALID_FIELD: options.priority: expected a string', NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('empty', NULL, NULL, NULL, NULL, 2, '85dd34fe-04f2-4190-8c5a-be8d1a9ee70b', '2027-01-02 04:57:49.883268+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('json', '{"größe":[1.5,null,"it''s"]}', NULL, NULL, '{"runAt": "2027-01-02T09:57:44.130Z"}', 3, 'a67396a1-9908-449f-bcf2-9cfcb6d46638', '2027-01-02 04:57:49.885437+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('text', NULL, '\x74657874', NULL, '{"delayMs": 32400000, "groupId": "order-17", "contentType": "text/plain; charset=utf-8"}', 4, 'e15e195f-3ba5-4730-8227-1b491f8eaded', '2027-01-02 04:57:49.889994+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('bytes', NULL, '\x00275cff', 'tenant', '{"retry": {"jitter": 0.25, "multiplier": 1.5, "maxAttempts": 7, "maxBackoffMs": 90000, "initialBackoffMs": 1500}, "unique": {"fromEnd": true, "windowMs": 3600000}, "metadata": {"origin": "outbox"}, "priority": "high", "uniqueKey": "unique", "contentType": "image/png", "traceparent": "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "runTimeoutMs": 45000, "startDeadline": "2027-01-04T06:57:44.130Z", "resultRetentionMs": 7200000}', 5, 'bf83e33e-994a-46a1-b3c0-e8b23a5999b5', '2027-01-02 04:57:49.894157+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('defined', '{"n":3}', NULL, '3', '{"longRetry": true}', 6, 'c9ce4f00-a8a5-48d5-81bd-5902223b9282', '2027-01-02 04:57:49.898556+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('callback', NULL, '\x78', NULL, '{"after": {"on": "ended", "groupId": "order-17"}, "contentType": "text/plain; charset=utf-8"}', 7, 'fb034052-cebb-4b3b-a674-b7b6ee4b8019', '2027-01-02 04:57:49.901486+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('debounced', NULL, '\x6669727374', NULL, '{"debounce": {"ms": 10800000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 8, 'f96fc39c-e8b0-4302-92d8-760c4a4bff45', '2027-01-02 04:57:49.905549+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('throttled', NULL, '\x6669727374', NULL, '{"throttle": {"ms": 3600000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 9, 'dcf8875b-d598-426e-a013-abcd8b57ebb0', '2027-01-02 04:57:49.909353+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('once', NULL, '\x6669727374', NULL, '{"contentType": "text/plain; charset=utf-8", "idempotencyKey": "k"}', 10, '7468c62e-0bda-4f9c-94be-28b9510f6cbc', '2027-01-02 04:57:49.914084+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('debounced', NULL, '\x7365636f6e64', NULL, '{"debounce": {"ms": 10800000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 11, 'e9329e53-0466-47bf-bf0f-bf81b50411fb', '2027-01-02 04:57:49.916877+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('throttled', NULL, '\x7365636f6e64', NULL, '{"throttle": {"ms": 3600000, "key": "k"}, "contentType": "text/plain; charset=utf-8"}', 12, '6fdd3274-8106-4f7e-b213-b29e1815d8df', '2027-01-02 04:57:49.917949+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('once', NULL, '\x7365636f6e64', NULL, '{"contentType": "text/plain; charset=utf-8", "idempotencyKey": "k"}', 13, '76c990e4-e625-42d7-ab68-a80804de9c66', '2027-01-02 04:57:49.919223+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('costly', NULL, '\x78', NULL, '{"retry": {"atMostOnce": true}, "metadata": {"gearmesh-cost": "40"}, "contentType": "text/plain; charset=utf-8"}', 14, 'e4ece116-ab80-4e9b-a395-876645996f78', '2027-01-02 04:57:49.920437+00', NULL, NULL, NULL);
INSERT INTO public.gearmesh_outbox OVERRIDING SYSTEM VALUE VALUES ('order-17', NULL, NULL, NULL, '{"closeGroup": true}', 15, '2aee8c47-ac5b-47f6-bdc4-77c4dada0317', '2027-01-02 04:57:49.922048+00', NULL, NULL, NULL);
SELECT pg_catalog.setval('public.gearmesh_outbox_id_seq', 15, true);
ALTER TABLE ONLY public.gearmesh_outbox
    ADD CONSTRAINT gearmesh_outbox_pkey PRIMARY KEY (id);
CREATE INDEX gearmesh_outbox_errors ON public.gearmesh_outbox USING btree (function, key, id) WHERE (error IS NOT NULL);
CREATE TRIGGER wake_relay AFTER INSERT ON public.gearmesh_outbox FOR EACH STATEMENT EXECUTE FUNCTION public.gearmesh_outbox_notify();
