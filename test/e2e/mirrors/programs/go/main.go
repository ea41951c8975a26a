// A go-zero or Kratos application. frameworks.ts describes the arguments after the framework's name, and the output.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const user, password = "root", "secret"

func main() {
	run := map[string]func(role, address string, etcd []string){"go-zero": runGoZero, "kratos": runKratos}
	run[os.Args[1]](os.Args[2], "127.0.0.1:"+os.Args[3], strings.Split(os.Args[4], ","))
}

func connectEtcd(etcd []string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: etcd, Username: user, Password: password}))
}

func addShop(server grpc.ServiceRegistrar, role string) {
	answer := func(any, context.Context, func(any) error, grpc.UnaryServerInterceptor) (any, error) {
		return wrapperspb.String(role), nil
	}
	methods := []grpc.MethodDesc{{MethodName: "Role", Handler: answer}}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "Shop", Methods: methods}, nil)
}

func callForever(connection *grpc.ClientConn, withdraw func()) {
	go func() {
		fmt.Scanln()
		withdraw()
	}()
	for range time.Tick(100 * time.Millisecond) {
		var answer wrapperspb.StringValue
		if err := connection.Invoke(context.Background(), "/Shop/Role", &emptypb.Empty{}, &answer); err != nil {
			fmt.Println("failed", err)
		} else {
			fmt.Println("answer", answer.Value)
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
