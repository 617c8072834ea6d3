-- `orders.ts` as a stored procedure. The table `setup` has the events that create customers, products and lots, and `load` the orders.
CREATE TABLE customer (
    id text PRIMARY KEY, company text NOT NULL, contact text NOT NULL, email text NOT NULL, phone text, "vatNumber" text,
    street text NOT NULL, city text NOT NULL, postcode text NOT NULL, country text NOT NULL, tier text NOT NULL,
    "isBlocked" boolean NOT NULL, "paymentDays" smallint NOT NULL, "creditLimit" bigint NOT NULL, owed bigint NOT NULL,
    turnover bigint NOT NULL, points bigint NOT NULL, orders integer NOT NULL, since timestamptz NOT NULL, "lastOrder" timestamptz
) WITH (fillfactor = 50);
CREATE TABLE product (
    id text PRIMARY KEY, title text NOT NULL, category text NOT NULL, price bigint NOT NULL, "bulkFrom" integer NOT NULL,
    "bulkPrice" bigint NOT NULL, grams integer NOT NULL, "isListed" boolean NOT NULL
);
CREATE TABLE lot (
    id text PRIMARY KEY, product text NOT NULL, expires timestamptz NOT NULL, quantity integer NOT NULL, cost bigint NOT NULL
) WITH (fillfactor = 50);
CREATE INDEX ON lot (product, expires);
CREATE TYPE pick AS (lot text, quantity integer);
CREATE TABLE orders (
    id text PRIMARY KEY, customer text NOT NULL, at timestamptz NOT NULL, street text NOT NULL, city text NOT NULL,
    postcode text NOT NULL, country text NOT NULL, net bigint NOT NULL, tax bigint NOT NULL, grams integer NOT NULL, picks pick[] NOT NULL
);
CREATE INDEX ON orders (customer, at);

INSERT INTO customer SELECT row.* FROM setup, jsonb_populate_record(NULL::customer,
    fields -> 'details' || (fields -> 'details' -> 'address') || jsonb_build_object('id', fields -> 'customer')) row
    WHERE name = 'register';
INSERT INTO product SELECT row.* FROM setup, jsonb_populate_record(NULL::product,
    fields -> 'details' || jsonb_build_object('id', fields -> 'product')) row WHERE name = 'list';
INSERT INTO lot SELECT row.* FROM setup, jsonb_populate_record(NULL::lot,
    fields -> 'details' || jsonb_build_object('id', fields -> 'lot')) row WHERE name = 'receive';

CREATE TYPE item AS (product text, quantity integer);
CREATE TABLE event AS SELECT number, row.* FROM load, jsonb_to_record(fields) row("order" text, customer text, lines item[]);

-- An order's reference is its idempotency key.
CREATE FUNCTION decide(given event, OUT net bigint, OUT tax bigint) LANGUAGE plpgsql AS $$
DECLARE
    buyer customer;
    article product;
    line item;
    oldest record;
    amount bigint;
    wanted integer;
    weight integer := 0;
    picks pick[] := '{}';
BEGIN
    net := 0;
    tax := 0;
    SELECT * INTO STRICT buyer FROM customer WHERE id = given.customer FOR UPDATE;
    IF buyer."isBlocked" THEN RAISE 'blocked'; END IF;
    FOREACH line IN ARRAY given.lines LOOP
        SELECT * INTO STRICT article FROM product WHERE id = line.product;
        IF NOT article."isListed" THEN RAISE 'not_listed'; END IF;
        amount := line.quantity * CASE WHEN line.quantity >= article."bulkFrom" THEN article."bulkPrice" ELSE article.price END;
        amount := (amount * CASE buyer.tier WHEN 'gold' THEN 93 WHEN 'silver' THEN 97 ELSE 100 END + 50) / 100;
        net := net + amount;
        IF buyer.country = 'DE' OR buyer."vatNumber" IS NULL THEN
            tax := tax + (amount * CASE article.category WHEN 'food' THEN 7 ELSE 19 END + 50) / 100;
        END IF;
        weight := weight + article.grams * line.quantity;
        wanted := line.quantity;
        WHILE wanted > 0 LOOP
            SELECT ctid, id, quantity INTO oldest FROM lot WHERE product = line.product AND expires > now()
                ORDER BY expires LIMIT 1 FOR UPDATE;
            IF NOT FOUND THEN RAISE 'out_of_stock'; END IF;
            IF oldest.quantity <= wanted THEN
                DELETE FROM lot WHERE ctid = oldest.ctid;
            ELSE
                UPDATE lot SET quantity = quantity - wanted WHERE ctid = oldest.ctid;
            END IF;
            picks := picks || (oldest.id, least(wanted, oldest.quantity))::pick;
            wanted := wanted - oldest.quantity;
        END LOOP;
    END LOOP;
    IF buyer.owed + net + tax > buyer."creditLimit" THEN RAISE 'over_limit'; END IF;
    UPDATE customer SET owed = owed + net + tax, turnover = turnover + net, points = points + net / 100,
        orders = orders + 1, "lastOrder" = now() WHERE id = given.customer;
    INSERT INTO orders VALUES (given."order", given.customer, now(), buyer.street, buyer.city, buyer.postcode, buyer.country,
        net, tax, weight, picks);
END $$;
