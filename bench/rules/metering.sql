-- `metering.ts` as a stored procedure. The table `setup` has the events that create plans, subscriptions and grants, and `load` the usage.
CREATE TYPE tier AS ("upTo" bigint, price bigint);
CREATE TABLE plan (
    id text PRIMARY KEY, title text NOT NULL, currency text NOT NULL, requests bigint NOT NULL, storage bigint NOT NULL,
    traffic bigint NOT NULL, tiers tier[] NOT NULL
);
CREATE TABLE subscription (
    id text PRIMARY KEY, plan text NOT NULL, company text NOT NULL, email text NOT NULL, region text NOT NULL, "costCentre" text,
    status text NOT NULL, started timestamptz NOT NULL, "periodEnd" timestamptz NOT NULL, requests bigint NOT NULL, storage bigint NOT NULL,
    traffic bigint NOT NULL, units bigint NOT NULL, charged bigint NOT NULL, credited bigint NOT NULL, budget bigint,
    "alertPercents" smallint[] NOT NULL, "alertsSent" smallint NOT NULL, records bigint NOT NULL, "lastSeen" timestamptz
) WITH (fillfactor = 50);
CREATE TABLE credit (
    id text PRIMARY KEY, subscription text NOT NULL, priority smallint NOT NULL, expires timestamptz NOT NULL, "left" bigint NOT NULL,
    note text NOT NULL
) WITH (fillfactor = 50);
CREATE INDEX ON credit (subscription, priority, expires);
CREATE TABLE usage (
    id text PRIMARY KEY, subscription text NOT NULL, at timestamptz NOT NULL, meter text NOT NULL, quantity bigint NOT NULL,
    source text NOT NULL, charged bigint NOT NULL, credited bigint NOT NULL
);
CREATE INDEX ON usage (subscription, at);

INSERT INTO plan SELECT row.* FROM setup, jsonb_populate_record(NULL::plan,
    fields -> 'details' || (fields -> 'details' -> 'weights') || jsonb_build_object('id', fields -> 'plan')) row WHERE name = 'offer';
INSERT INTO subscription SELECT row.* FROM setup, jsonb_populate_record(NULL::subscription,
    fields -> 'details' || (fields -> 'details' -> 'used') || jsonb_build_object('id', fields -> 'subscription')) row
    WHERE name = 'subscribe';
INSERT INTO credit SELECT row.* FROM setup, jsonb_populate_record(NULL::credit,
    fields -> 'details' || jsonb_build_object('id', fields -> 'grant')) row WHERE name = 'grant';

CREATE TABLE event AS SELECT number, row.*
    FROM load, jsonb_to_record(fields) row(usage text, subscription text, meter text, quantity bigint, source text);

-- The id of a usage is its idempotency key.
CREATE FUNCTION decide(given event, OUT due bigint, OUT paid bigint) LANGUAGE plpgsql AS $$
DECLARE
    before subscription;
    tariff plan;
    tier tier;
    oldest record;
    after bigint;
    taken bigint;
    start bigint := 0;
    alerts smallint := 0;
    percent smallint;
BEGIN
    due := 0;
    paid := 0;
    SELECT * INTO STRICT before FROM subscription WHERE id = given.subscription FOR UPDATE;
    IF before.status NOT IN ('trial', 'active') THEN RAISE 'not_active'; END IF;
    IF now() >= before."periodEnd" THEN RAISE 'period_over'; END IF;
    SELECT * INTO STRICT tariff FROM plan WHERE id = before.plan;
    after := before.units + given.quantity *
        CASE given.meter WHEN 'requests' THEN tariff.requests WHEN 'storage' THEN tariff.storage ELSE tariff.traffic END;
    FOREACH tier IN ARRAY tariff.tiers LOOP
        due := due + tier.price * greatest(least(tier."upTo", after) - greatest(start, before.units), 0);
        start := tier."upTo";
    END LOOP;
    FOR oldest IN SELECT ctid, expires, "left" FROM credit WHERE subscription = given.subscription ORDER BY priority, expires LOOP
        taken := CASE WHEN oldest.expires > now() THEN least(oldest."left", due) ELSE 0 END;
        paid := paid + taken;
        due := due - taken;
        IF taken = oldest."left" OR oldest.expires <= now() THEN
            DELETE FROM credit WHERE ctid = oldest.ctid;
        ELSE
            UPDATE credit SET "left" = "left" - taken WHERE ctid = oldest.ctid;
        END IF;
        EXIT WHEN due = 0;
    END LOOP;
    FOREACH percent IN ARRAY before."alertPercents" LOOP
        alerts := alerts + coalesce((before.charged + due) * 100 >= before.budget * percent, false)::integer;
    END LOOP;
    UPDATE subscription SET
        requests = requests + CASE given.meter WHEN 'requests' THEN given.quantity ELSE 0 END,
        storage = storage + CASE given.meter WHEN 'storage' THEN given.quantity ELSE 0 END,
        traffic = traffic + CASE given.meter WHEN 'traffic' THEN given.quantity ELSE 0 END,
        units = after, charged = charged + due, credited = credited + paid, records = records + 1, "lastSeen" = now(), "alertsSent" = alerts
        WHERE id = given.subscription;
    INSERT INTO usage VALUES (given.usage, given.subscription, now(), given.meter, given.quantity, given.source, due, paid);
END $$;
