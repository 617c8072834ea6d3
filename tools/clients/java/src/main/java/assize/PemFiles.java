package assize;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** TLS from files that an operator may replace while the client runs. Either file may be null. */
final class PemFiles {
    private final Path authority;
    private final Path identity;
    private List<String> version;
    private Tls tls;

    PemFiles(Path authority, Path identity) {
        this.authority = authority;
        this.identity = identity;
        version = versionNow();
        tls = Tls.load(authority, identity);
    }

    /** A file that is missing or half written leaves the last good one in use. */
    Tls current() {
        try {
            List<String> now = versionNow();
            if (!now.equals(version)) {
                tls = Tls.load(authority, identity);
                version = now;
            }
        } catch (UncheckedIOException | IllegalArgumentException e) {
            Cluster.LOG.log(System.Logger.Level.WARNING, "cannot read the new certificates, and keeps the old ones: {0}", e.getMessage());
        }
        return tls;
    }

    private List<String> versionNow() {
        return Stream.of(authority, identity).filter(Objects::nonNull).map(file -> {
            try {
                return Files.readAttributes(file, "fileKey,lastModifiedTime,size").toString();
            } catch (IOException e) {
                throw new UncheckedIOException("cannot read the PEM file " + file, e);
            }
        }).toList();
    }
}
