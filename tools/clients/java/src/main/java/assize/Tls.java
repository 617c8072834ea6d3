package assize;

import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** Turns PEM files into what TLS needs. */
record Tls(SSLSocketFactory sockets, X509TrustManager trust) {
    /** The key stores exist only in memory, so a password would protect nothing. */
    private static final char[] NO_PASSWORD = {};

    /** Either file may be null. Without an authority file, those of the identity's file count, or else the system's. */
    static Tls load(Path authority, Path identity) {
        try {
            List<X509Certificate> own = identity == null ? List.of() : certificates(identity);
            List<X509Certificate> trusted = authority == null ? own.stream().filter(Tls::isAuthority).toList() : certificates(authority);
            var trust = trustManager(trusted);
            var context = SSLContext.getInstance("TLS");
            context.init(identity == null ? null : keyManagers(identity, own), new TrustManager[] {trust}, null);
            return new Tls(context.getSocketFactory(), trust);
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read the PEM file " + e.getMessage(), e);
        } catch (GeneralSecurityException e) {
            throw new IllegalArgumentException("a PEM file has a key or a certificate that TLS cannot use", e);
        }
    }

    private static X509TrustManager trustManager(List<X509Certificate> authorities) throws IOException, GeneralSecurityException {
        KeyStore store = emptyStore();
        for (X509Certificate authority : authorities) {
            store.setCertificateEntry("authority-" + store.size(), authority);
        }
        var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
        factory.init(authorities.isEmpty() ? null : store);
        return (X509TrustManager) factory.getTrustManagers()[0];
    }

    private static KeyManager[] keyManagers(Path file, List<X509Certificate> all) throws IOException, GeneralSecurityException {
        var chain = new ArrayList<>(all.stream().filter(certificate -> !isAuthority(certificate)).limit(1).toList());
        List<byte[]> keys = blocks(file, "PRIVATE KEY");
        if (keys.isEmpty() && !chain.isEmpty()) {
            keys = blocks(file, "(?:EC|RSA) PRIVATE KEY").stream().map(key -> pkcs8(key, chain.get(0).getPublicKey())).toList();
        }
        if (chain.isEmpty() || keys.isEmpty()) {
            throw new IllegalArgumentException(file + " needs a client's certificate and its key, without a passphrase");
        }
        all.stream().filter(one -> isAuthority(one) && !one.getSubjectX500Principal().equals(one.getIssuerX500Principal()))
            .forEach(chain::add);
        PrivateKey key = KeyFactory.getInstance(chain.get(0).getPublicKey().getAlgorithm())
            .generatePrivate(new PKCS8EncodedKeySpec(keys.get(0)));
        KeyStore store = emptyStore();
        store.setKeyEntry("identity", key, NO_PASSWORD, chain.toArray(X509Certificate[]::new));
        var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
        factory.init(store, NO_PASSWORD);
        return factory.getKeyManagers();
    }

    /** PKCS #8 holds a version, the algorithm and a key in the older form. The public key begins with the algorithm. */
    private static byte[] pkcs8(byte[] key, PublicKey of) {
        byte[] info = of.getEncoded();
        int start = 2 + (info[1] < 0 ? info[1] & 0x7f : 0);
        return der(0x30, der(0x02, new byte[1]), Arrays.copyOfRange(info, start, start + 2 + info[start + 1]), der(0x04, key));
    }

    private static byte[] der(int tag, byte[]... parts) {
        int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
        var out = new ByteArrayOutputStream();
        out.write(tag);
        if (length > 0xff) {
            out.write(0x82);
            out.write(length >> 8);
        } else if (length > 0x7f) {
            out.write(0x81);
        }
        out.write(length);
        Arrays.stream(parts).forEach(out::writeBytes);
        return out.toByteArray();
    }

    private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
        var store = KeyStore.getInstance("JKS");
        store.load(null, null);
        return store;
    }

    private static boolean isAuthority(X509Certificate certificate) {
        return certificate.getBasicConstraints() >= 0;
    }

    private static List<X509Certificate> certificates(Path file) throws IOException, GeneralSecurityException {
        var factory = CertificateFactory.getInstance("X.509");
        var certificates = new ArrayList<X509Certificate>();
        for (byte[] block : blocks(file, "CERTIFICATE")) {
            certificates.add((X509Certificate) factory.generateCertificate(new ByteArrayInputStream(block)));
        }
        if (certificates.isEmpty()) {
            throw new IllegalArgumentException(file + " has no certificate in PEM");
        }
        return certificates;
    }

    private static List<byte[]> blocks(Path file, String label) throws IOException {
        return Pattern.compile("-----BEGIN " + label + "-----([^-]*)-----END " + label + "-----")
            .matcher(Files.readString(file, StandardCharsets.ISO_8859_1))
            .results()
            .map(match -> Base64.getMimeDecoder().decode(match.group(1)))
            .toList();
    }
}
