import java.nio.file.Files;
import java.util.*;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;

/** Over TLS with SASL: what `check` says of each mistake, and a reader whose records were deleted. */
final class Mistakes {
    private Mistakes() {}

    public static void main(String[] arguments) throws Exception {
        var site = new Site(1);
        startSecured(site);
        site.create("thin", Map.of("min.insync.replicas", "2"));
        site.create("closed", Map.of());
        site.create("sealed", Map.of());
        try (var admin = site.admin()) {
            var entry = new AccessControlEntry("User:other", "*", AclOperation.ALL, AclPermissionType.ALLOW);
            var reads = new AccessControlEntry("User:assize", "*", AclOperation.READ, AclPermissionType.ALLOW);
            var acls = new ArrayList<AclBinding>();
            Map.of("closed", entry, "sealed", reads, "uncreated", reads).forEach((topic, may) ->
                acls.add(new AclBinding(new ResourcePattern(ResourceType.TOPIC, topic, PatternType.LITERAL), may)));
            acls.add(new AclBinding(new ResourcePattern(ResourceType.CLUSTER, "kafka-cluster", PatternType.LITERAL), entry));
            admin.createAcls(acls).all().get();
        }
        System.out.print(site.run(0, Site.assize("kafka check --config 0.toml")));
        site.write("guess", "wrong");
        String[][] mistakes = {
            {site.address("secure"), site.address("nobody"), "nothing listens there"},
            {"\"orders\"", "\"odrers\"", "odrers: there is no such topic"},
            {"\"orders\"", "\"closed\"", "closed: not allowed"},
            {"\"outcomes\"", "\"thin\"", "thin: too few in-sync replicas"},
            {"\"outcomes\"", "\"sealed\"", "sealed: not allowed"},
            {"\"positions\"", "\"uncreated\"", "give this user Create"},
            {"tls/kafka.pem", "tls/idle.pem", "it lacks `follow`, `report`, `sources`, `submit inventory`"},
            {"\"password\"", "\"guess\"", "refuses the user or the password"},
            {"ca_file = \"broker.pem\"", "", "another name or authority"},
        };
        for (String[] mistake : mistakes) {
            site.write("wrong.toml", Files.readString(site.home.resolve("0.toml")).replace(mistake[0], mistake[1]));
            String said = site.run(11, Site.assize("kafka check --config wrong.toml"));
            Site.require(said.contains(mistake[2]), "expected \"" + mistake[2] + "\" in " + said);
        }
        useAToken(site);
        k12ItNeverJumps(site);
        System.exit(0);
    }

    /** From here on the connector logs in by OAUTHBEARER, and has a setting of the library. */
    private static void useAToken(Site site) throws Exception {
        var base64 = Base64.getUrlEncoder().withoutPadding();
        long now = System.currentTimeMillis() / 1000;
        site.write("token", base64.encodeToString("{\"alg\":\"none\"}".getBytes()) + "."
            + base64.encodeToString("{\"sub\":\"assize\",\"iat\":%d,\"exp\":%d}".formatted(now, now + 3600).getBytes()) + ".\n");
        String settings = Files.readString(site.home.resolve("0.toml")).replace("PLAIN", "OAUTHBEARER").replace("\"password\"", "\"token\"");
        site.write("0.toml", settings + "[kafka.library]\n\"client.id\" = \"given\"\n");
        site.run(0, Site.assize("kafka check --config 0.toml"));
    }

    private static void k12ItNeverJumps(Site site) throws Exception {
        site.start("bridge0");
        send(site, "no event", Books.adjust("item:1:1", 1));
        awaitQuantity(site, 1);
        site.whose("offset 0 is no event");
        try (var admin = site.admin()) {
            var groups = List.of("assize-" + Books.parse(site.get(0, "/v1/status")).get("cluster").asText());
            var members = admin.describeConsumerGroups(groups).all().get().get(groups.get(0)).members();
            Site.require(members.iterator().next().clientId().equals("given"), members);
        }
        Site.require(site.get(0, "/metrics").lines().anyMatch(line -> line.matches("assize_kafka_bad_total.*orders/0.* 1(.0)?")), "K13");
        site.kill("bridge0");
        send(site, Books.adjust("item:1:1", 10), Books.adjust("item:1:1", 100));
        try (var admin = site.admin()) {
            admin.deleteRecords(Map.of(new TopicPartition("orders", 0), RecordsToDelete.beforeOffset(3))).all().get();
        }
        site.start("bridge0");
        site.whose("Kafka has deleted the offsets 2 to 2 unread");
        var move = Site.assize("kafka move --config 0.toml --topic orders --partition 0 --to start");
        System.out.print(site.run(0, move));
        awaitQuantity(site, 101);
        Site.require(site.run(1, move).contains("add --repeat"), "it moved backwards unasked");
        Books.read(site, "outcomes", record -> System.out.println(record.key() + " " + record.value()));
    }

    private static void send(Site site, String... values) {
        try (var producer = site.producer(Map.of())) {
            List.of(values).forEach(value -> producer.send(new ProducerRecord<>("orders", 0, null, value)));
        }
    }

    private static void awaitQuantity(Site site, int quantity) throws Exception {
        Site.until("a quantity of " + quantity, () -> {
            var all = new StringBuilder();
            Books.read(site, "outcomes", record -> all.append(record.value()));
            return all.indexOf("[" + quantity + "]") >= 0;
        });
    }

    private static void startSecured(Site site) throws Exception {
        String store = " -keystore broker.p12 -storepass for-tests";
        site.run(0, Site.command("keytool -genkeypair -keyalg EC -dname CN=broker -ext san=ip:127.0.0.1" + store));
        site.run(0, Site.command("keytool -exportcert -rfc -file broker.pem" + store));
        site.write("password", "\ufefffor-tests\r\n");
        site.startBrokers("""
            listeners=PLAINTEXT://%s,CONTROLLER://%s,SECURE://%s
            listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL
            ssl.keystore.location=broker.p12
            ssl.keystore.password=for-tests
            sasl.enabled.mechanisms=PLAIN,OAUTHBEARER
            listener.name.secure.oauthbearer.sasl.jaas.config=%s required unsecuredLoginStringClaim_sub="broker";
            listener.name.secure.plain.sasl.jaas.config=%s required user_assize="for-tests";
            authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
            allow.everyone.if.no.acl.found=true
            super.users=User:ANONYMOUS
            """.formatted(site.servers(), site.address("controller0"), site.address("secure"),
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule", "org.apache.kafka.common.security.plain.PlainLoginModule"));
        site.startReplicas("""
            brokers = ["%s"]
            tls = { ca_file = "broker.pem" }
            sasl = { mechanism = "PLAIN", user = "assize", password_file = "password" }
            """.formatted(site.address("secure")), "", "16MiB");
    }
}
