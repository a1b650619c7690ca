from collections.abc import Iterator
from itertools import count

import pytest
from servers import Servers, dev

from quorate import Node

_numbers = count()


@pytest.fixture(scope="session")
def servers() -> Iterator[Servers]:
    with dev() as started:
        yield started


@pytest.fixture
def group() -> str:
    """A name that no other test has, also as a prefix."""
    return f"group-{next(_numbers):03}"


@pytest.fixture
def node(servers: Servers) -> Iterator[Node]:
    with Node(servers.endpoints) as entered:
        yield entered


@pytest.fixture
def rival(servers: Servers) -> Iterator[Node]:
    with Node(servers.endpoints) as entered:
        yield entered
