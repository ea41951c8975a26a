import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import org.springframework.boot.WebApplicationType;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;

/**
 * Caller REGISTRY_URL: answers each line SERVICE with the address that Spring Cloud's load balancer
 * chooses. All refresh intervals and caches have their defaults. See registry-callers.ts.
 */
@EnableAutoConfiguration
public class Caller {
  public static void main(String[] args) throws Exception {
    var registry = URI.create(args[0]);
    var context =
        new SpringApplicationBuilder(Caller.class)
            .web(WebApplicationType.NONE)
            .properties(
                "spring.application.name=caller",
                "spring.main.banner-mode=off",
                "logging.level.root=error",
                "eureka.client.service-url.defaultZone=" + registry,
                "eureka.client.register-with-eureka=false",
                "spring.cloud.consul.host=" + registry.getHost(),
                "spring.cloud.consul.port=" + registry.getPort(),
                "spring.cloud.nacos.discovery.server-addr=" + registry.getAuthority())
            .run();
    var balancer = context.getBean(LoadBalancerClient.class);
    var lines = new BufferedReader(new InputStreamReader(System.in));
    for (var service = lines.readLine(); service != null; service = lines.readLine()) {
      var chosen = balancer.choose(service);
      System.out.println("> " + (chosen == null ? "" : chosen.getHost() + ":" + chosen.getPort()));
    }
    System.exit(0);
  }
}
