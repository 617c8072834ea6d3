package assize;

import java.util.regex.Pattern;

/** A place in the outcomes of one cluster. Store its text together with your own changes. */
public record Cursor(String cluster, String position) implements Start {
    private static final Pattern CLUSTER = Pattern.compile("[0-9a-f]{32}");
    private static final Pattern POSITION = Pattern.compile("\\d+(\\.\\d+\\.\\d+)?");

    public Cursor {
        checkCluster(cluster);
        if (!POSITION.matcher(position).matches()) {
            throw new IllegalArgumentException("a position is SLOT or SLOT.SHARD.INDEX, not " + position);
        }
    }

    /**
     * Reads the text {@code CLUSTER/POSITION}, which {@link #toString()} writes.
     *
     * @throws IllegalArgumentException if the text is not a cursor
     */
    public static Cursor parse(String text) {
        int slash = text.indexOf('/');
        if (slash < 0) {
            throw new IllegalArgumentException("a cursor is CLUSTER/POSITION, not " + text);
        }
        return new Cursor(text.substring(0, slash), text.substring(slash + 1));
    }

    @Override
    public String toString() {
        return cluster + "/" + position;
    }

    static String checkCluster(String cluster) {
        if (!CLUSTER.matcher(cluster).matches()) {
            throw new IllegalArgumentException("a cluster's id has 32 hexadecimal digits, unlike " + cluster);
        }
        return cluster;
    }
}
