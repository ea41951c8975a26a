import java.util.List;
import java.util.Scanner;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.apache.dubbo.common.URL;
import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.registry.client.DefaultServiceInstance;
import org.apache.dubbo.registry.client.ServiceDiscovery;
import org.apache.dubbo.registry.client.ServiceInstance;
import org.apache.dubbo.registry.client.ServiceInstanceCustomizer;
import org.apache.dubbo.registry.support.RegistryManager;
import org.apache.dubbo.rpc.Invocation;
import org.apache.dubbo.rpc.Invoker;
import org.apache.dubbo.rpc.cluster.LoadBalance;
import org.apache.dubbo.rpc.cluster.loadbalance.RandomLoadBalance;
import org.apache.dubbo.rpc.model.ApplicationModel;

/** A Dubbo application with application-level discovery. frameworks.ts describes its arguments and output. */
public class DubboShop {
  private static String role;

  public interface Shop {
    String role();
  }

  public static class Provider implements Shop {
    public String role() {
      return role;
    }
  }

  /** Dubbo's settings reject a loopback address, so this extension registers it. */
  public static class Loopback implements ServiceInstanceCustomizer {
    public void customize(ServiceInstance instance, ApplicationModel model) {
      ((DefaultServiceInstance) instance).setHost("127.0.0.1");
      if (!role.equals("old")) return;
      instance.getMetadata().put("team", "red");
      instance.getMetadata().put("weight", "200");
    }

    public int getPriority() {
      return MIN_PRIORITY;
    }
  }

  /** Dubbo's default balancer, which also prints what it knows about each provider. */
  public static class Printing extends RandomLoadBalance {
    protected <T> Invoker<T> doSelect(List<Invoker<T>> invokers, URL url, Invocation call) {
      for (var one : invokers)
        System.out.println("sees team=" + one.getUrl().getParameter("team") + ", weight=" + getWeight(one, call));
      return super.doSelect(invokers, url, call);
    }
  }

  public static void main(String[] args) throws Exception {
    role = args[0];
    System.setProperty("dubbo.network.interface.ignored", ".*");
    System.setProperty("dubbo.application.logger", "jdk");
    System.setProperty("dubbo.application.service-discovery.migration", "FORCE_APPLICATION");
    var model = ApplicationModel.defaultModel();
    model.getExtensionLoader(ServiceInstanceCustomizer.class).addExtension("loopback", Loopback.class);
    model.getExtensionLoader(LoadBalance.class).addExtension("printing", Printing.class);
    Logger.getLogger("").setLevel(Level.SEVERE);
    var application = new ApplicationConfig("dubbo");
    application.setQosEnable(false);
    application.setEnableFileCache(false);
    application.setRegisterMode("instance");
    var registry = new RegistryConfig("zookeeper://" + args[2].replaceFirst(",", "?backup="));
    registry.setUseAsConfigCenter(false);
    registry.setUseAsMetadataCenter(false);
    // A provider serves its metadata only if it has a registry. Consumers do not read this group.
    if (!role.equals("old")) registry.setGroup("moved");
    var protocol = new ProtocolConfig("tri", Integer.parseInt(args[1]));
    protocol.setHost("loopback");
    var service = new ServiceConfig<Shop>();
    service.setInterface(Shop.class);
    service.setRef(new Provider());
    service.setWarmup(1);
    DubboBootstrap.getInstance().application(application).registry(registry).protocol(protocol).service(service).start();
    System.out.println("ready");
    if (!role.equals("old")) Thread.currentThread().join();

    new Thread(() -> {
      new Scanner(System.in).nextLine();
      RegistryManager.getInstance(model).getServiceDiscoveries().forEach(ServiceDiscovery::unregister);
    }).start();
    var reference = new ReferenceConfig<Shop>();
    reference.setInterface(Shop.class);
    reference.setProvidedBy("dubbo");
    reference.setScope("remote");
    reference.setLoadbalance("printing");
    reference.setRetries(0);
    reference.setTimeout(20_000);
    for (var shop = reference.get(); ; Thread.sleep(100)) {
      try {
        System.out.println("answer " + shop.role());
      } catch (RuntimeException error) {
        System.out.println("failed " + error);
      }
    }
  }
}
