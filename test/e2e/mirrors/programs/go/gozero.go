package main

import (
	"fmt"
	"time"

	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/proc"
	"github.com/zeromicro/go-zero/zrpc"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

func runGoZero(role, address string, etcd []string) {
	config := zrpc.RpcServerConf{ListenOn: address}
	if role == "old" {
		config.Etcd = discov.EtcdConf{Hosts: etcd, Key: "shop.rpc", User: user, Pass: password}
	}
	proc.SetTimeToForceQuit(1100 * time.Millisecond)
	listening := make(chan struct{})
	go zrpc.MustNewServer(config, func(server *grpc.Server) {
		addShop(server, role)
		close(listening)
	}).Start()
	<-listening
	fmt.Println("ready")
	if role != "old" {
		select {}
	}
	callForever(zrpc.MustNewClient(zrpc.RpcClientConf{Etcd: config.Etcd}).Conn(), func() {
		proc.WrapUp()
		revokeLeases(config.Etcd, address)
	})
}

// After a failed watch, go-zero registers again and keeps renewing its former lease until the process exits. This
// process lives on as a caller, so it ends such leases itself.
func revokeLeases(config discov.EtcdConf, address string) {
	client := connectEtcd(config.Hosts)
	for _, entry := range must(client.Get(client.Ctx(), config.Key, clientv3.WithPrefix())).Kvs {
		if string(entry.Value) == address {
			client.Revoke(client.Ctx(), clientv3.LeaseID(entry.Lease))
		}
	}
}
