//! Implements [`Api`]: each unary RPC calls the method of `NativeApi` that has its name.

use std::convert::identity;
use std::sync::Arc;

use quorate_wire::ProofKeys;
use quorate_wire::api::*;

use super::{ServerApi, node_stream, routes, watch};

/// The table needs one word for each type.
type Warnings = Vec<Warning>;

macro_rules! forward {
    ($streams:tt $(
        $(#[$doc:meta])* $rpc:ident $policy:tt
        fn $method:ident($($request:ident)?) -> $answer:tt $default:tt
    )*) => {
        #[tonic::async_trait]
        impl Api for ServerApi {
            async fn session(
                &self,
                caller: Caller,
                up: ApiStream<NodeUp>,
            ) -> Result<ApiStream<SessionDown>, ApiError> {
                Ok(node_stream::start(Arc::clone(&self.state), self.caller(caller), up))
            }

            async fn watch_groups(
                &self,
                caller: Caller,
                request: WatchGroups,
            ) -> Result<ApiStream<WatchItem>, ApiError> {
                watch::start(Arc::clone(&self.state), self.caller(caller), request).await
            }

            async fn watch_routes(
                &self,
                caller: Caller,
                request: WatchRoutes,
            ) -> Result<ApiStream<RouteUpdate>, ApiError> {
                routes::start(Arc::clone(&self.state), self.caller(caller), request).await
            }

            $(async fn $method(
                &self,
                caller: Caller,
                $(request: $request,)?
            ) -> Result<$answer, ApiError> {
                self.state.$method(&self.caller(caller), $(identity::<$request>(request))?).await
            })*
        }
    };
}
quorate_wire::native_calls!(forward);
