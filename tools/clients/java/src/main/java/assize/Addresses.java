package assize;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import okhttp3.HttpUrl;

/** The replicas' addresses, and the one in use. The given addresses stay; the learned ones follow the members. */
final class Addresses {
    private final List<HttpUrl> given;
    private List<HttpUrl> all;
    private HttpUrl current;

    Addresses(List<String> urls) {
        given = urls.stream().map(Addresses::parse).distinct().toList();
        if (given.isEmpty()) {
            throw new IllegalArgumentException("give the URL of at least one replica");
        }
        if (given.stream().anyMatch(url -> url.isHttps() != secure())) {
            throw new IllegalArgumentException("do not mix http:// and https://: a failover would leave TLS");
        }
        all = given;
        current = given.get(ThreadLocalRandom.current().nextInt(given.size()));
    }

    boolean secure() {
        return given.get(0).isHttps();
    }

    boolean isGiven(HttpUrl address) {
        return given.contains(address);
    }

    synchronized HttpUrl current() {
        return current;
    }

    synchronized int size() {
        return all.size();
    }

    /** Moves on, but only once if several requests fail at the same address. */
    synchronized void failed(HttpUrl address) {
        if (current.equals(address)) {
            current = all.get((all.indexOf(current) + 1) % all.size());
        }
    }

    /** Replaces the learned addresses. Each member is {@code host:port}, and gets the scheme of the given ones. */
    synchronized void learn(List<String> members) {
        var next = new LinkedHashSet<>(given);
        for (String member : members) {
            HttpUrl url = HttpUrl.parse(given.get(0).scheme() + "://" + member);
            // A replica that listens on all interfaces may name no host that a client can dial.
            if (url != null && !url.host().equals("0.0.0.0") && !url.host().equals("::")) {
                next.add(url);
            }
        }
        all = List.copyOf(next);
        if (!next.contains(current)) {
            current = all.get(0);
        }
    }

    private static HttpUrl parse(String text) {
        HttpUrl url = HttpUrl.parse(text);
        if (url == null) {
            throw new IllegalArgumentException("a replica's URL looks like http://host:7600 or https://host:7600, unlike " + text);
        }
        return url;
    }
}
