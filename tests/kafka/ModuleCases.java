import java.net.URI;
import java.net.http.*;
import java.nio.file.Path;
import java.util.*;

/** Cases of {@link Lives}: the stock connector refuses a module that is not published, and follows its versions (Z14). */
final class ModuleCases {
    private ModuleCases() {}

    static void publish(Shop shop, String file) throws Exception {
        Path folder = Path.of(System.getProperty("java.io.tmpdir"), shop.name);
        shop.site.run(0, List.of(System.getenv("ASSIZE_BIN") + "/examples/tally", folder.toString()));
        var request = HttpRequest.newBuilder(URI.create("http://" + shop.http() + "/v1/domains/tally/module"))
            .PUT(HttpRequest.BodyPublishers.ofFile(folder.resolve(file + ".wasm")));
        var answer = HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
        Site.require(answer.statusCode() == 200, answer.body());
    }

    private static String event(String kind, int amount) {
        return "{\"%s\":{\"counter\":7,\"amount\":%d}}".formatted(kind, amount);
    }

    static void modulePublished(Shop shop) throws Exception {
        shop.domain = "tally";
        shop.out = "form = \"compact\"";
        shop.withStates().open().send(event("add", 5));
        shop.kafka(2, "serve", "tally");
        shop.submit("before", Books.adjust("item:1:1", 1));
        publish(shop, "1");
        shop.connect();
        shop.await(shop.outcomes, 2);
        publish(shop, "2");
        shop.send(event("add", 1), event("drop", 0), event("dorp", 0));
        var lines = shop.await(shop.outcomes, 5).stream().skip(1).map(record -> Books.parse(record.value()))
            .map(line -> line.get("status").asText() + " " + line.path("response")).toList();
        Site.require(lines.equals(List.of("applied 5", "applied 15", "applied 0", "invalid ")), lines);
        Site.require(shop.await(shop.bad, 1).get(0).value().contains("dorp"), "a good record is bad");
        var state = shop.await(shop.states, 4).get(2);
        Site.require(state.key().equals("tally/counter:7") && state.value().contains("\"total\":15"), state);
    }

    /** S34, S35: it writes only what it may follow, copies an internal event to the bad records, and stops at a right. */
    static void narrowRights(Shop shop) throws Exception {
        shop.domain = "tally";
        shop.tls = shop.name + "-tls";
        shop.kafka = "identity = \"" + shop.tls + "/kafka.pem\"";
        shop.site.run(0, shop.command("certificates " + shop.tls + " --client kafka"));
        String list = """
            [kafka]
            certificates = ["kafka.client.assize"]
            may = ["submit tally.add", "submit tally.drop", "submit tally.custom", "follow tally", "sources", "watch", "report"]
            """;
        shop.site.write(shop.tls + "/access.toml", list);
        publish(shop.open(), "callers");
        shop.connect().submit("hidden", Books.adjust("item:1:1", 1));
        shop.send(event("add", 5), event("drop", 0), event("custom", 0));
        shop.await(shop.outcomes, 3);
        shop.kafka(0, "check", "has the rights");
        shop.send(event("count", 0));
        Site.until("the missing right", () -> shop.get("/v1/status").contains("lacks the right `submit tally.count`"));
        shop.site.write(shop.tls + "/access.toml", list.replace("tally.custom", "tally"));
        var lines = shop.await(shop.outcomes, 4).stream().map(record -> Books.parse(record.value()))
            .map(line -> line.get("status").asText() + " " + line.path("response")).toList();
        long kafka = 0x616b66616bL;
        Site.require(lines.equals(List.of("applied 5", "invalid null", "applied " + kafka, "applied 1")), lines);
        Site.require(shop.await(shop.bad, 1).get(0).value().contains("drop"), "another record is bad");
    }

    /** The catalog of modules needs no topic. */
    static void moduleWithItsOwnTopic(Shop shop) throws Exception {
        shop.open().outcomes = shop.name + "-{domain}";
        for (String domain : List.of("inventory", "telemetry", "tally")) {
            shop.site.create(shop.name + "-" + domain, 1, Map.of());
        }
        shop.connect().submit("before", Books.adjust("item:1:1", 1));
        shop.await(shop.name + "-inventory", 1);
        publish(shop, "1");
        shop.ctl("submit {\"domain\":\"tally\",\"event\":%s} --key after --http %s".formatted(event("add", 5), shop.http()));
        Site.require(shop.await(shop.name + "-tally", 1).get(0).key().equals("counter:7"), "another key");
        shop.kafka(0, "check", "topic " + shop.name + "-tally");
    }
}
