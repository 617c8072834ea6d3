package assize;

import assize.RequestException.Kind;
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Instant;

/** A replica's whole answer. {@code time} is the leader's clock, or null if the answer did not tell it. */
record Reply(int status, JsonNode json, Instant time) {
    boolean isProblem(String type) {
        return json.path("type").asText().equals("urn:problem-type:assize:" + type);
    }

    boolean isTransient() {
        return status >= 500 || status == 408 || status == 429;
    }

    /** Tells whether the fault lies with the address: that of a removed member may serve something else by now. */
    boolean isOfStranger() {
        return status < 400 || status == 421 || status == 404 && !json.has("type") || isProblem("another-cluster");
    }

    /** Tells whether the server could not read the request, or found it too large. */
    boolean isMalformed() {
        return status == 400 || status == 413;
    }

    String detail() {
        return json.path("detail").asText("the server answered with HTTP status " + status);
    }

    JsonNode orThrow() {
        if (status != 200) {
            throw refusal();
        }
        return json;
    }

    RequestException refusal() {
        if (status == 410) {
            return new OutcomesGoneException(detail());
        }
        if (isProblem("another-cluster")) {
            return new RequestException(Kind.ANOTHER_CLUSTER, detail());
        }
        if (status == 401 || status == 403) {
            return new RequestException(Kind.DENIED, detail());
        }
        return new RequestException(isMalformed() ? Kind.MALFORMED : Kind.REFUSED, detail());
    }
}
