import java.lang.reflect.*;
import java.util.*;
import java.util.concurrent.*;

/**
 * What operators do to topics, against one broker. A record takes effect once, or the connector stops and says which one and why.
 * Each static method of the listed classes that takes only a Shop is a case. Arguments name the cases to run.
 */
final class Lives {
    private Lives() {}

    public static void main(String[] arguments) throws Exception {
        var site = new Site(1);
        site.startBrokers("message.max.bytes=10000000\n");
        var cases = new ArrayList<Callable<Boolean>>();
        for (Class<?> group : List.of(InputCases.class, RecordCases.class, OutputCases.class, ModuleCases.class, LargeCases.class)) {
            for (Method method : group.getDeclaredMethods()) {
                boolean isCase = !Modifier.isPrivate(method.getModifiers()) && List.of(method.getParameterTypes()).equals(List.of(Shop.class));
                if (isCase && (arguments.length == 0 || List.of(arguments).contains(method.getName()))) {
                    cases.add(() -> passes(site, method));
                }
            }
        }
        Site.require(!cases.isEmpty(), "no such case");
        int failed = 0;
        // They mostly wait.
        for (var ended : Executors.newFixedThreadPool(5).invokeAll(cases)) {
            failed += ended.get() ? 0 : 1;
        }
        System.out.println(cases.size() + " cases, " + failed + " failed");
        System.exit(failed == 0 ? 0 : 1);
    }

    private static boolean passes(Site site, Method method) throws Exception {
        var shop = new Shop(site, method.getName());
        long began = System.nanoTime();
        try {
            method.invoke(null, shop);
            System.out.printf("ok     %s, %.0f s%n", shop.name, (System.nanoTime() - began) / 1e9);
            return true;
        } catch (InvocationTargetException failure) {
            synchronized (Lives.class) {
                System.out.println("FAILED " + shop.name + "\n" + Books.parse(shop.get("/v1/status")).at("/kafka/tasks/0"));
                System.out.println(site.said(shop.connector()));
                failure.getCause().printStackTrace(System.out);
            }
            return false;
        } finally {
            site.killAll(shop.name + ".");
        }
    }
}
