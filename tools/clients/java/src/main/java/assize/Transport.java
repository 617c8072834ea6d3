package assize;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.MissingNode;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.security.cert.CertificateException;
import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import javax.net.SocketFactory;
import javax.net.ssl.SSLHandshakeException;
import javax.net.ssl.SSLPeerUnverifiedException;
import okhttp3.Call;
import okhttp3.ConnectionPool;
import okhttp3.ConnectionSpec;
import okhttp3.Headers;
import okhttp3.HttpUrl;
import okhttp3.Interceptor;
import okhttp3.MediaType;
import okhttp3.OkHttpClient;
import okhttp3.Protocol;
import okhttp3.Request;
import okhttp3.RequestBody;
import okhttp3.Response;
import okio.BufferedSink;
import okio.BufferedSource;

/** Sends single HTTP requests, and tells whether each may have left. It never repeats a POST or follows a redirect. */
final class Transport {
    private static final MediaType JSON = MediaType.get("application/json");
    private static final int IDLE_SECONDS = 60;

    private volatile OkHttpClient http;
    private final PemFiles files;
    private Tls tls;
    private final Headers headers;
    private final Set<Exchange> open = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;

    /** {@code files} and {@code base} may be null. */
    Transport(boolean secure, Headers headers, PemFiles files, OkHttpClient base) {
        var builder = (base == null ? new OkHttpClient.Builder() : base.newBuilder().callTimeout(0, TimeUnit.SECONDS).cache(null))
            .followRedirects(false)
            .socketFactory(new NoDelaySockets(base == null ? SocketFactory.getDefault() : base.socketFactory()))
            .protocols(List.of(Protocol.HTTP_1_1))
            .connectionSpecs(List.of(secure ? ConnectionSpec.MODERN_TLS : ConnectionSpec.CLEARTEXT))
            .connectionPool(new ConnectionPool(Threads.READS_MAX + Batcher.REQUESTS_MAX, IDLE_SECONDS, TimeUnit.SECONDS))
            .addInterceptor(Transport::limitSilence)
            .addNetworkInterceptor(Transport::noteConnection);
        http = builder.build();
        this.files = files;
        this.headers = headers;
    }

    /** The pool gives a client with other certificates no connection of the old ones. */
    private synchronized OkHttpClient current() {
        Tls now = files == null ? null : files.current();
        if (now != tls) {
            tls = now;
            http = http.newBuilder().sslSocketFactory(now.sockets(), now.trust()).build();
        }
        return http;
    }

    /** {@code cluster} may be null. The request is a POST if {@code body} is not null. */
    Exchange exchange(HttpUrl url, String accept, String cluster, byte[] body, int patienceMs) {
        var request = new Request.Builder().url(url).headers(headers).header("Accept", accept);
        if (cluster != null) {
            request.header("Assize-Cluster", cluster);
        }
        if (body != null) {
            request.post(new OneShotBody(body));
        }
        var exchange = new Exchange(request, patienceMs);
        open.add(exchange);
        if (closed) {
            exchange.cancel();
        }
        return exchange;
    }

    void close() {
        closed = true;
        open.forEach(Exchange::cancel);
        http.connectionPool().evictAll();
    }

    private static Response limitSilence(Interceptor.Chain chain) throws IOException {
        int patienceMs = chain.request().tag(Exchange.class).patienceMs;
        return chain.withConnectTimeout(patienceMs, TimeUnit.MILLISECONDS)
            .withWriteTimeout(patienceMs, TimeUnit.MILLISECONDS)
            .withReadTimeout(patienceMs, TimeUnit.MILLISECONDS)
            .proceed(chain.request());
    }

    private static Response noteConnection(Interceptor.Chain chain) throws IOException {
        chain.request().tag(Exchange.class).connected = true;
        return chain.proceed(chain.request());
    }

    /** One request and its response. One thread uses it, and any thread may cancel it. */
    final class Exchange implements AutoCloseable {
        private final Call call;
        private final int patienceMs;
        private boolean connected;
        private Response response;

        private Exchange(Request.Builder request, int patienceMs) {
            this.patienceMs = patienceMs;
            this.call = current().newCall(request.tag(Exchange.class, this).build());
        }

        /** Limits the whole exchange, because a body that trickles in is never silent. */
        void limit(Deadline deadline) {
            call.timeout().timeout(Math.max(1, deadline.remainingNanos()), TimeUnit.NANOSECONDS);
        }

        /** Sends the request and returns the response's status. */
        int send() throws IOException {
            response = call.execute();
            return response.code();
        }

        /** Returns the cluster that answered, or null if the answer is not a replica's. */
        String cluster() {
            return response.header("Assize-Cluster");
        }

        BufferedSource body() {
            return response.body().source();
        }

        Reply reply() throws IOException {
            byte[] body = response.body().bytes();
            return new Reply(response.code(), response.code() == 200 ? Json.READER.readValue(body) : problem(body), time());
        }

        boolean connected() {
            return connected;
        }

        void cancel() {
            call.cancel();
        }

        @Override
        public void close() {
            open.remove(this);
            if (response != null) {
                response.close();
            }
            if (closed) {
                http.connectionPool().evictAll();
            }
        }

        private Instant time() throws IOException {
            String time = response.header("Assize-Time");
            try {
                return time == null ? null : Instant.parse(time);
            } catch (DateTimeParseException e) {
                throw new IOException("the header Assize-Time has no time", e);
            }
        }
    }

    static boolean isDistrust(IOException failure) {
        boolean isAlert = failure instanceof SSLHandshakeException && String.valueOf(failure.getMessage()).contains("Received fatal alert");
        return isAlert || failure instanceof SSLPeerUnverifiedException || failure.getCause() instanceof CertificateException;
    }

    static boolean isSilence(IOException failure) {
        return failure instanceof InterruptedIOException;
    }

    /** A proxy may answer in HTML. Then the status alone counts. */
    private static JsonNode problem(byte[] body) {
        try {
            return Json.READER.readValue(body);
        } catch (IOException e) {
            return MissingNode.getInstance();
        }
    }

    /** OkHttp repeats other bodies by itself. A refusal of the second copy would hide that the first one left. */
    private static final class OneShotBody extends RequestBody {
        private final byte[] bytes;

        OneShotBody(byte[] bytes) {
            this.bytes = bytes;
        }

        @Override
        public MediaType contentType() {
            return JSON;
        }

        @Override
        public long contentLength() {
            return bytes.length;
        }

        @Override
        public boolean isOneShot() {
            return true;
        }

        @Override
        public void writeTo(BufferedSink sink) throws IOException {
            sink.write(bytes);
        }
    }
}
