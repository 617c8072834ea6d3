package assize;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Pattern;
import okhttp3.HttpUrl;

/** The replicas' addresses, and the one in use. The given addresses stay; the learned ones follow the members. */
final class Addresses {
    private static final Pattern LOOPBACK = Pattern.compile("localhost|127(\\.\\d+){3}|::1");

    private final List<HttpUrl> given;
    private final boolean hasToken;
    /** Each address that failed since the last answer, and whether it will never serve this client. */
    private final Map<HttpUrl, Boolean> unfit = new HashMap<>();
    private List<HttpUrl> all;
    private HttpUrl current;

    Addresses(List<String> urls, boolean hasToken) {
        this.hasToken = hasToken;
        given = urls.stream().map(Addresses::parse).distinct().toList();
        if (given.isEmpty()) {
            throw new IllegalArgumentException("give the URL of at least one replica");
        }
        if (given.stream().anyMatch(url -> url.isHttps() != secure())) {
            throw new IllegalArgumentException("do not mix http:// and https://: a failover would leave TLS");
        }
        if (!given.stream().allMatch(this::hidesToken)) {
            throw new IllegalArgumentException("a token needs URLs that begin with https://, or the network could read it");
        }
        all = given;
        current = given.get(ThreadLocalRandom.current().nextInt(given.size()));
    }

    boolean secure() {
        return given.get(0).isHttps();
    }

    synchronized HttpUrl current() {
        return current;
    }

    synchronized int size() {
        return all.size();
    }

    synchronized boolean hasFailed() {
        return !unfit.isEmpty();
    }

    synchronized void answered() {
        unfit.clear();
    }

    /**
     * Moves on, but only once if several requests fail at the same address. Tells whether to give up: each address has
     * failed, and all the given ones are unfit.
     */
    synchronized boolean failed(HttpUrl address, boolean isUnfit) {
        if (current.equals(address)) {
            current = all.get((all.indexOf(current) + 1) % all.size());
        }
        unfit.put(address, isUnfit);
        return unfit.keySet().containsAll(all) && given.stream().allMatch(unfit::get);
    }

    /** Replaces the learned addresses. Each member is {@code host:port}, and gets the scheme of the given ones. */
    synchronized void learn(List<String> members) {
        var next = new LinkedHashSet<>(given);
        for (String member : members) {
            HttpUrl url = HttpUrl.parse(given.get(0).scheme() + "://" + member);
            // A replica that listens on all interfaces may name no host that a client can dial.
            if (url != null && !url.host().equals("0.0.0.0") && !url.host().equals("::") && hidesToken(url)) {
                next.add(url);
            }
        }
        all = List.copyOf(next);
        if (!next.contains(current)) {
            current = all.get(0);
        }
    }

    private boolean hidesToken(HttpUrl url) {
        return !hasToken || url.isHttps() || LOOPBACK.matcher(url.host()).matches();
    }

    private static HttpUrl parse(String text) {
        HttpUrl url = HttpUrl.parse(text);
        if (url == null) {
            throw new IllegalArgumentException("a replica's URL looks like http://host:7600 or https://host:7600, unlike " + text);
        }
        return url;
    }
}
