import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.TreeSet;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;

/**
 * Client HOST:PORT [PORT]. With a port it is a provider. Without, it is a consumer, and prints the ports that respond to its calls.
 * Either ends with its stdin.
 */
public class Client {
  /** Its name in the registry is longer than a DNS label. */
  public interface OrderSettlementQueryServiceOfTheWebShopWithALongName {
    int port();
  }

  public static void main(String[] args) throws Exception {
    System.setProperty("user.home", System.getProperty("user.dir"));
    var registry = new RegistryConfig("nacos://" + args[0] + "?namespace=dev_env");
    registry.setUseAsConfigCenter(false);
    registry.setUseAsMetadataCenter(false);
    registry.setRegisterMode("interface");
    var application = new ApplicationConfig(args.length > 1 ? "provider" : "consumer");
    application.setQosEnable(false);
    application.setEnableFileCache(false);
    var dubbo = DubboBootstrap.getInstance().application(application).registry(registry);
    if (args.length > 1) provide(dubbo, Integer.parseInt(args[1]));
    else consume(dubbo);
    new BufferedReader(new InputStreamReader(System.in)).readLine();
    System.exit(0);
  }

  static void provide(DubboBootstrap dubbo, int port) {
    var service = new ServiceConfig<OrderSettlementQueryServiceOfTheWebShopWithALongName>();
    service.setInterface(OrderSettlementQueryServiceOfTheWebShopWithALongName.class);
    service.setRef(() -> port);
    service.setVersion("1.0.0");
    service.setParameters(Map.of("notes", "n".repeat(400)));
    dubbo.protocol(new ProtocolConfig("dubbo", port)).service(service).start();
  }

  static void consume(DubboBootstrap dubbo) {
    var reference = new ReferenceConfig<OrderSettlementQueryServiceOfTheWebShopWithALongName>();
    reference.setInterface(OrderSettlementQueryServiceOfTheWebShopWithALongName.class);
    reference.setVersion("1.0.0");
    reference.setCheck(false);
    reference.setLoadbalance("roundrobin");
    dubbo.reference(reference).start();
    var calls = new Thread(() -> {
      while (true) {
        var ports = new TreeSet<Integer>();
        try {
          Thread.sleep(200);
          for (int i = 0; i < 4; i++) ports.add(reference.get().port());
        } catch (Exception noProvider) {
          ports.clear();
        }
        System.out.println(ports);
      }
    });
    calls.setDaemon(true);
    calls.start();
  }
}
