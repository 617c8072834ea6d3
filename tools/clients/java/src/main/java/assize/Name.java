package assize;

import java.util.Set;

/**
 * The name of an entity whose state has a generated type.
 *
 * @param <T> that type
 * @param entity the name as a text, such as {@code account:alice}
 */
public record Name<T>(Kind<T> kind, String entity) {
    public Name {
        // The replica would read a bare SKU such as 85123A as a hexadecimal id, and call it absent.
        if (Set.of("inventory", "telemetry").contains(kind.domain()) && !entity.contains(":") && entity.length() != 32) {
            throw new IllegalArgumentException("\"" + entity + "\" is not a whole name, such as sku:WAREHOUSE:SKU");
        }
    }
}
