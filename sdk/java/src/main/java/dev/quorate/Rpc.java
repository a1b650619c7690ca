package dev.quorate;

import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import dev.quorate.v1.ContractReply;
import dev.quorate.v1.ContractRequest;
import dev.quorate.v1.CreateGroupsRequest;
import dev.quorate.v1.LoginReply;
import dev.quorate.v1.LoginRequest;
import dev.quorate.v1.MutationReply;
import dev.quorate.v1.NodeDown;
import dev.quorate.v1.NodeUp;
import dev.quorate.v1.RouteUpdate;
import dev.quorate.v1.WatchGroupsRequest;
import dev.quorate.v1.WatchItem;
import dev.quorate.v1.WatchRoutesRequest;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.protobuf.ProtoUtils;
import java.security.SecureRandom;

/** The methods that this library calls. */
final class Rpc {
  static final int CONTRACT_VERSION = 1;

  static final MethodDescriptor<NodeUp, NodeDown> NODE =
      method(
          "quorate.v1.Quorate/Node",
          MethodType.BIDI_STREAMING,
          NodeUp.getDefaultInstance(),
          NodeDown.getDefaultInstance());
  static final MethodDescriptor<ContractRequest, ContractReply> CONTRACT =
      method(
          "quorate.v1.Quorate/Contract",
          MethodType.UNARY,
          ContractRequest.getDefaultInstance(),
          ContractReply.getDefaultInstance());
  static final MethodDescriptor<CreateGroupsRequest, MutationReply> CREATE_GROUPS =
      method(
          "quorate.v1.Quorate/CreateGroups",
          MethodType.UNARY,
          CreateGroupsRequest.getDefaultInstance(),
          MutationReply.getDefaultInstance());
  static final MethodDescriptor<WatchGroupsRequest, WatchItem> WATCH_GROUPS =
      method(
          "quorate.v1.Quorate/WatchGroups",
          MethodType.SERVER_STREAMING,
          WatchGroupsRequest.getDefaultInstance(),
          WatchItem.getDefaultInstance());
  static final MethodDescriptor<WatchRoutesRequest, RouteUpdate> WATCH_ROUTES =
      method(
          "quorate.v1.Quorate/WatchRoutes",
          MethodType.SERVER_STREAMING,
          WatchRoutesRequest.getDefaultInstance(),
          RouteUpdate.getDefaultInstance());
  static final MethodDescriptor<LoginRequest, LoginReply> LOGIN =
      method(
          "etcdserverpb.Auth/Authenticate",
          MethodType.UNARY,
          LoginRequest.getDefaultInstance(),
          LoginReply.getDefaultInstance());

  private static final SecureRandom RANDOM = new SecureRandom();

  private Rpc() {}

  static ByteString requestId() {
    byte[] id = new byte[16];
    RANDOM.nextBytes(id);
    return ByteString.copyFrom(id);
  }

  static <Q extends Message, R extends Message> MethodDescriptor<Q, R> method(
      String name, MethodType type, Q request, R reply) {
    return MethodDescriptor.newBuilder(ProtoUtils.marshaller(request), ProtoUtils.marshaller(reply))
        .setFullMethodName(name)
        .setType(type)
        .build();
  }
}
