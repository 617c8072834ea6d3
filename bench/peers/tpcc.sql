-- TPC-C for PostgreSQL, as stored procedures that draw their own inputs. The caller sets :warehouses.
-- Money is in cents, and an address is one text, which both favour PostgreSQL.

CREATE FUNCTION uniform(low int, high int) RETURNS int RETURN low + floor(random() * (high - low + 1))::int;
CREATE FUNCTION skewed(bits int, low int, high int) RETURNS int
    RETURN ((uniform(0, bits) | uniform(low, high)) + 42) % (high - low + 1) + low;
CREATE FUNCTION near(home int, percent int) RETURNS int
    RETURN CASE WHEN uniform(1, 100) > percent THEN home ELSE (home - 1 + uniform(1, :warehouses - 1)) % :warehouses + 1 END;

-- Free room in the pages lets updates stay in place.
CREATE TABLE warehouse WITH (fillfactor = 10) AS
    SELECT w, 'warehouse' AS name, rpad('', 56, 'a') AS address, 1000 AS tax, 0::bigint AS ytd FROM generate_series(1, :warehouses) w;
CREATE TABLE district WITH (fillfactor = 10) AS
    SELECT w, d, name, address, tax, ytd, 3000 AS placed FROM warehouse, generate_series(1, 10) d;
CREATE TABLE customer WITH (fillfactor = 85) AS
    SELECT w, d, c, left(md5(c::text), 12) AS first, 'SURNAME' || CASE WHEN c <= 1000 THEN c - 1 ELSE skewed(255, 0, 999) END AS last,
        rpad('', 74, 'a') AS address, now() AS since, c % 10 = 0 AS bad_credit, 5000000 AS credit_limit, 100 AS discount,
        0::bigint AS balance, ytd, 1 AS payments, 0 AS deliveries, rpad('', uniform(300, 500), 'c') AS data
    FROM district, generate_series(1, 3000) c;
CREATE TABLE history (cw int, cd int, c int, w int, d int, at timestamptz, amount int, data text);
CREATE TABLE orders WITH (fillfactor = 85) AS
    SELECT w, d, o, o * 7 % 3000 + 1 AS c, now() AS at, CASE WHEN o <= 2100 THEN 1 END AS carrier, uniform(5, 15) AS lines, true AS is_local
    FROM district, generate_series(1, 3000) o ORDER BY w, d, o;
CREATE TABLE waiting AS SELECT w, d, o FROM orders WHERE carrier IS NULL;
CREATE TABLE order_line WITH (fillfactor = 85) AS
    SELECT w, d, o, n, uniform(1, 100000) AS i, w AS supplier, at AS delivered, 5 AS quantity, 100 AS amount, rpad('', 24, 's') AS info
    FROM orders, generate_series(1, lines) n;
CREATE TABLE item AS
    SELECT i, 1 AS image, rpad('', 19, 'n') AS name, uniform(100, 10000) AS price, rpad('', 38, 'i') AS data
    FROM generate_series(1, 100000) i;
CREATE TABLE stock WITH (fillfactor = 85) AS
    SELECT w, i, uniform(10, 100) AS quantity, 0 AS ytd, 0 AS ordered, 0 AS remote, rpad('', 240, 's') AS infos, data FROM warehouse, item;

CREATE UNIQUE INDEX ON warehouse (w);
CREATE UNIQUE INDEX ON district (w, d);
CREATE UNIQUE INDEX ON customer (w, d, c);
CREATE INDEX ON customer (w, d, last, first);
CREATE UNIQUE INDEX ON orders (w, d, o);
CREATE INDEX ON orders (w, d, c, o);
CREATE UNIQUE INDEX ON waiting (w, d, o);
CREATE UNIQUE INDEX ON order_line (w, d, o, n);
CREATE UNIQUE INDEX ON item (i);
CREATE UNIQUE INDEX ON stock (w, i);

CREATE FUNCTION somebody(home int, office int) RETURNS int LANGUAGE plpgsql AS $$
DECLARE surname text := 'SURNAME' || skewed(255, 0, 999); namesakes int[];
BEGIN
    IF uniform(1, 100) > 60 THEN RETURN skewed(1023, 1, 3000); END IF;
    namesakes := ARRAY(SELECT c FROM customer WHERE (w, d, last) = (home, office, surname) ORDER BY first);
    RETURN namesakes[(cardinality(namesakes) + 1) / 2];
END $$;

CREATE PROCEDURE new_order(home int, office int, INOUT screen text) LANGUAGE plpgsql AS $$
DECLARE buyer int := skewed(1023, 1, 3000); size int := uniform(5, 15); number int; place int := 0; want record; sold record; kept record;
BEGIN
    SELECT concat(tax, discount, last, bad_credit) INTO screen
        FROM warehouse JOIN customer USING (w) WHERE (w, d, c) = (home, office, buyer);
    UPDATE district SET placed = placed + 1 WHERE (w, d) = (home, office) RETURNING placed INTO number;
    INSERT INTO orders VALUES (home, office, number, buyer, now(), NULL, size, true);
    INSERT INTO waiting VALUES (home, office, number);
    -- Sorted, so that two orders cannot deadlock.
    FOR want IN SELECT skewed(8191, 1, 100000) i, near(home, 1) w, uniform(1, 10) n FROM generate_series(1, size) ORDER BY 1, 2 LOOP
        place := place + 1;
        SELECT name, price, data INTO sold FROM item WHERE i = want.i;
        UPDATE stock SET quantity = quantity - want.n + 91 * (quantity < want.n + 10)::int, ytd = ytd + want.n, ordered = ordered + 1,
                remote = remote + (w <> home)::int
            WHERE (w, i) = (want.w, want.i) RETURNING quantity, substr(infos, 24 * office - 23, 24) AS info, data INTO kept;
        INSERT INTO order_line VALUES (home, office, number, place, want.i, want.w, NULL, want.n, want.n * sold.price, kept.info);
        screen := concat(screen, sold.name, kept.quantity, sold.price);
    END LOOP;
    IF uniform(1, 100) = 1 THEN ROLLBACK; END IF;
END $$;

CREATE FUNCTION payment(home int, office int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE theirs int := near(home, 15); payer int := somebody(theirs, office); paid int := uniform(100, 500000); screen text; names text;
BEGIN
    -- The most wanted row comes last, so that its lock is short.
    UPDATE customer SET balance = balance - paid, ytd = ytd + paid, payments = payments + 1,
            data = CASE WHEN bad_credit THEN left(concat_ws(' ', c, d, w, office, home, paid, data), 500) ELSE data END
        WHERE (w, d, c) = (theirs, office, payer) RETURNING concat(first, last, address, balance) INTO screen;
    UPDATE district SET ytd = ytd + paid WHERE (w, d) = (home, office) RETURNING name, screen || address INTO names, screen;
    UPDATE warehouse SET ytd = ytd + paid WHERE w = home RETURNING name || '    ' || names, screen || address INTO names, screen;
    INSERT INTO history VALUES (theirs, office, payer, home, office, now(), paid, names);
    RETURN screen;
END $$;

CREATE FUNCTION delivery(home int) RETURNS void LANGUAGE plpgsql AS $$
DECLARE oldest int; buyer int; due bigint;
BEGIN
    FOR office IN 1..10 LOOP
        SELECT o INTO oldest FROM waiting WHERE (w, d) = (home, office) ORDER BY o LIMIT 1 FOR UPDATE;
        CONTINUE WHEN oldest IS NULL;
        DELETE FROM waiting WHERE (w, d, o) = (home, office, oldest);
        UPDATE orders SET carrier = 1 WHERE (w, d, o) = (home, office, oldest) RETURNING c INTO buyer;
        WITH sent AS (UPDATE order_line SET delivered = now() WHERE (w, d, o) = (home, office, oldest) RETURNING amount)
            SELECT sum(amount) INTO due FROM sent;
        UPDATE customer SET balance = balance + due, deliveries = deliveries + 1 WHERE (w, d, c) = (home, office, buyer);
    END LOOP;
END $$;

CREATE FUNCTION order_status(home int, office int) RETURNS SETOF order_line LANGUAGE plpgsql AS $$
DECLARE buyer int := somebody(home, office); newest int;
BEGIN
    PERFORM balance FROM customer WHERE (w, d, c) = (home, office, buyer);
    SELECT o INTO newest FROM orders WHERE (w, d, c) = (home, office, buyer) ORDER BY o DESC LIMIT 1;
    RETURN QUERY SELECT * FROM order_line WHERE (w, d, o) = (home, office, newest);
END $$;

CREATE FUNCTION stock_level(home int, office int) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE newest int := (SELECT placed FROM district WHERE (w, d) = (home, office)); below int := uniform(10, 20);
BEGIN
    RETURN (SELECT count(*) FROM stock WHERE w = home AND quantity < below
        AND i = ANY (ARRAY(SELECT i FROM order_line WHERE (w, d) = (home, office) AND o BETWEEN newest - 19 AND newest)));
END $$;

VACUUM ANALYZE;
CHECKPOINT;
