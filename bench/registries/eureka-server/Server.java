import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.builder.SpringApplicationBuilder;
import org.springframework.cloud.netflix.eureka.server.EnableEurekaServer;

/** Eureka's own server, alone and with its defaults: Server PORT. */
@EnableAutoConfiguration
@EnableEurekaServer
public class Server {
  public static void main(String[] args) {
    new SpringApplicationBuilder(Server.class)
        .properties(
            "server.port=" + args[0],
            "eureka.client.register-with-eureka=false",
            "eureka.client.fetch-registry=false",
            "logging.level.root=warn")
        .run();
  }
}
