import assize.Answer;
import assize.Client;
import assize.Ending;
import assize.Filter;
import assize.Transaction;
import bank.Bank;
import inventory.Inventory;
import java.math.BigInteger;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import odd.Odd;
import post.Post;
import telemetry.Telemetry;

/** Uses the generated types of five domains. The arguments are a URL, and a new number of 19 digits. */
public final class Typed {
    private static final BigInteger WIDE = BigInteger.TWO.pow(63).add(BigInteger.ONE);

    private Typed() {
    }

    public static void main(String[] arguments) {
        try (var client = Client.connect(arguments[0])) {
            useBank(client, arguments[1]);
            useBundled(client, arguments[1]);
            usePost(client, new BigInteger(arguments[1]));
            useOdd(client);
        }
    }

    private static void useBank(Client client, String name) {
        Answer opened = client.submit(Transaction.of(Bank.open(name), new Bank.Deposit(name, WIDE)));
        equal(Bank.readResponse(opened.responses().get(1)), new Bank.Response(WIDE));
        var account = new Bank.Account(WIDE.add(BigInteger.ONE), name);
        equal(Bank.readResponse(client.submit(Bank.deposit(name, 1), name).response()).balance(), account.balance());
        Answer refused = client.submit(new Bank.Transfer(name, name, WIDE.add(BigInteger.TEN)));
        equal(refused.reasonName(), Optional.of("insufficient_funds"));
        equal(Bank.readResponse(refused.response()), null);
        equal(client.get(Bank.account(name)), Optional.of(account));
        equal(client.getAsync(Bank.hold(name)).join(), Optional.empty());
        equal(client.list(Bank.ACCOUNT_KIND).containsValue(account), true);
        equal(Bank.readInspected(client.submit(Bank.inspect(Bank.account(name).entity())).response()).state(), account);
    }

    private static void useBundled(Client client, String name) {
        String item = "sku:1:" + name;
        equal(Inventory.readResponse(client.submit(new Inventory.Count(item, WIDE)).response()).quantity(), WIDE);
        client.submit(Inventory.reserve(item, "hold:" + name + "/1", 2));
        var held = client.list(Inventory.RESERVATION_KIND, Filter.all().of(item)).values();
        equal(held.stream().map(Inventory.Reservation::status).toList(), List.of(Inventory.ReservationStatus.OPEN));
        var stock = new Inventory.Item(WIDE, BigInteger.TWO, WIDE.subtract(BigInteger.TWO), BigInteger.ZERO, null);
        equal(client.get(Inventory.item(item)), Optional.of(stock));
        String sensor = "sensor:1:" + name.substring(12);
        client.submit(Telemetry.configure(sensor, 1_000_000_000, null, 9, -9));
        Answer reported = client.submit(Telemetry.report(List.of(new Telemetry.ReportLinesItem(sensor, WIDE, -5))));
        equal(Telemetry.readResponse(reported.response()).getClass(), Telemetry.ResponseLines.class);
        equal(client.get(Telemetry.sensor(sensor)).orElseThrow().latest(), new Telemetry.SensorLatest(WIDE, -5));
    }

    private static void usePost(Client client, BigInteger parcel) {
        client.submitAll(List.of(new Post.Label(parcel, parcel.toString()), Post.scan(List.of(parcel), 2))).forEach(Ending::orThrow);
        equal(client.get(Post.parcel(parcel)), Optional.of(new Post.Parcel(2, parcel.toString(), parcel)));
    }

    private static void useOdd(Client client) {
        List<Odd.ResponsePayItem> pay = List.of(
            Odd.ResponsePayItemWord.CA_SH, new Odd.ResponsePayItemCard("12"), new Odd.ResponsePayItemCoins(WIDE));
        var value = new Odd.Response(
            WIDE.toString(), List.of(1, 2), List.of(), "p", BigInteger.TWO.pow(100).negate(), true, false, -1, null, pay, WIDE, null);
        equal(Odd.readResponse(client.submit(Odd.classEvent(value)).response()), value);
        equal(client.submit(Odd.stringEvent()).applied(), true);
        equal(client.submit(new Odd.Add(WIDE)).applied(), true);
    }

    private static void equal(Object found, Object expected) {
        if (!Objects.equals(found, expected)) {
            throw new AssertionError("expected " + expected + ", found " + found);
        }
    }
}
