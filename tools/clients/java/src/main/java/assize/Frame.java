package assize;

import java.io.IOException;
import okio.BufferedSource;

/** One server-sent event. Each member is null if the event lacks it. */
record Frame(String id, String event, String data) {
    /** Reads up to the next empty line. It throws if the stream ends before, so nobody sees half an event. */
    static Frame read(BufferedSource source) throws IOException {
        String id = null;
        String event = null;
        String data = null;
        for (String line = source.readUtf8LineStrict(); !line.isEmpty(); line = source.readUtf8LineStrict()) {
            if (line.startsWith("id:")) {
                id = value(line);
            } else if (line.startsWith("event:")) {
                event = value(line);
            } else if (line.startsWith("data:")) {
                data = data == null ? value(line) : data + "\n" + value(line);
            }
        }
        return new Frame(id, event, data);
    }

    private static String value(String line) {
        int start = line.indexOf(':') + 1;
        return line.substring(line.startsWith(" ", start) ? start + 1 : start);
    }
}
