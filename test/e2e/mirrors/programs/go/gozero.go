package main

import (
	"fmt"
	"time"

	"github.com/zeromicro/go-zero/core/discov"
	"github.com/zeromicro/go-zero/core/proc"
	"github.com/zeromicro/go-zero/zrpc"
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
	callForever(zrpc.MustNewClient(zrpc.RpcClientConf{Etcd: config.Etcd}).Conn(), proc.WrapUp)
}
