"""Leader election for distributed services. Start with `Node`."""

from quorate._campaign import Campaign
from quorate._client import Client
from quorate._errors import Error, StaleTokenError
from quorate._fence import Fence
from quorate._leadership import Leadership
from quorate._node import Node
from quorate._observer import GroupState, Observer
from quorate._options import ConnectionOptions
from quorate._router import Leader, Replica, Route, Router, slot_of
from quorate._wakeup import Signal

__all__ = [
    "Campaign",
    "Client",
    "ConnectionOptions",
    "Error",
    "Fence",
    "GroupState",
    "Leader",
    "Leadership",
    "Node",
    "Observer",
    "Replica",
    "Route",
    "Router",
    "Signal",
    "StaleTokenError",
    "slot_of",
]
