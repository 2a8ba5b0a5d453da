// See README.md in this folder.

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;

public class Ids {
    static final ScheduledExecutorService pool = Executors.newScheduledThreadPool(3);
    static final AtomicLong count = new AtomicLong();

    /** Finds a word or a number in a request, because Java has no parser for JSON. */
    static String field(String request, String name) {
        return request.replaceAll(".*\"" + name + "\": ?\"?(\\w+).*", "$1");
    }

    static void reply(String request, String fields) {
        String body = String.format("{\"type\":\"%s_ok\",\"in_reply_to\":%s%s}",
                field(request, "type"), field(request, "msg_id"), fields);
        System.out.println(String.format("{\"src\":\"%s\",\"dest\":\"%s\",\"body\":%s}",
                field(request, "dest"), field(request, "src"), body));
    }

    static void runWithin(int milliseconds, Runnable task) {
        int delay = ThreadLocalRandom.current().nextInt(milliseconds);
        pool.schedule(task, delay, TimeUnit.MILLISECONDS);
    }

    static void work(String request) {
        String id = String.format("%s-%d-%s-%d-%s", field(request, "dest"), count.incrementAndGet(),
                Thread.currentThread().getName(), System.currentTimeMillis(), UUID.randomUUID());
        reply(request, ",\"id\":\"" + id + "\"");
    }

    static void tick() {
        // The garbage keeps the collector busy.
        Object garbage = new byte[1 << 20];
        System.err.println("tick " + count + " " + System.nanoTime() + " " + garbage.hashCode());
        runWithin(200, Ids::tick);
    }

    public static void main(String[] arguments) throws IOException {
        tick();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String request = line;
            if (field(request, "type").equals("init")) {
                reply(request, "");
            } else {
                runWithin(20, () -> work(request));
            }
        }
    }
}
