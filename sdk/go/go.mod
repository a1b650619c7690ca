module quorate.dev/sdk/go

go 1.27

require (
	golang.org/x/sys v0.51.0 // clocks that run during suspend
	google.golang.org/grpc v1.86.0 // the servers' protocol
	google.golang.org/protobuf v1.36.12 // its messages
)

require (
	golang.org/x/net v0.60.0 // indirect
	golang.org/x/text v0.42.0 // indirect
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260921155816-b14227669459 // indirect
)
