// Package queuepb is the gRPC protocol of the example. Its other Go files are generated from queue.proto, by go generate
// with protoc on the path.
package queuepb

//go:generate sh -c "protoc --plugin=protoc-gen-go=`go tool -n protoc-gen-go` --plugin=protoc-gen-go-grpc=`go tool -n protoc-gen-go-grpc` --go_out=paths=source_relative:. --go-grpc_out=paths=source_relative:. queue.proto"
