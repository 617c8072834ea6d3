/** For `bench/run jobs`: prints the seconds from the start of a connector until the outcomes of a filled topic are out. */
final class Backlog {
    public static void main(String[] arguments) throws Exception {
        int events = Integer.parseInt(arguments[0]), room = events + 100_000;
        var site = new Site(1);
        site.startBrokers("");
        var shop = new Shop(site, "backlog").open("--entity-capacity " + room + " --warden-capacity " + room);
        shop.send(Shop.items(events));
        long began = System.nanoTime();
        shop.connect().await(shop.outcomes, events);
        System.out.println((System.nanoTime() - began) / 1e9);
        System.exit(0);
    }
}
