from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class OperationStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    OPERATION_STATUS_UNSPECIFIED: _ClassVar[OperationStatus]
    OPERATION_STATUS_RUNNING: _ClassVar[OperationStatus]
    OPERATION_STATUS_PAUSED: _ClassVar[OperationStatus]
    OPERATION_STATUS_UNDOING: _ClassVar[OperationStatus]
    OPERATION_STATUS_DONE: _ClassVar[OperationStatus]
    OPERATION_STATUS_UNDONE: _ClassVar[OperationStatus]

class StepStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STEP_STATUS_UNSPECIFIED: _ClassVar[StepStatus]
    STEP_STATUS_WAITING: _ClassVar[StepStatus]
    STEP_STATUS_CLEARING: _ClassVar[StepStatus]
    STEP_STATUS_RUNNING: _ClassVar[StepStatus]
    STEP_STATUS_RETURNING: _ClassVar[StepStatus]
    STEP_STATUS_DONE: _ClassVar[StepStatus]
    STEP_STATUS_FAILED: _ClassVar[StepStatus]
    STEP_STATUS_UNDONE: _ClassVar[StepStatus]
    STEP_STATUS_SKIPPED: _ClassVar[StepStatus]
OPERATION_STATUS_UNSPECIFIED: OperationStatus
OPERATION_STATUS_RUNNING: OperationStatus
OPERATION_STATUS_PAUSED: OperationStatus
OPERATION_STATUS_UNDOING: OperationStatus
OPERATION_STATUS_DONE: OperationStatus
OPERATION_STATUS_UNDONE: OperationStatus
STEP_STATUS_UNSPECIFIED: StepStatus
STEP_STATUS_WAITING: StepStatus
STEP_STATUS_CLEARING: StepStatus
STEP_STATUS_RUNNING: StepStatus
STEP_STATUS_RETURNING: StepStatus
STEP_STATUS_DONE: StepStatus
STEP_STATUS_FAILED: StepStatus
STEP_STATUS_UNDONE: StepStatus
STEP_STATUS_SKIPPED: StepStatus

class OperationPlan(_message.Message):
    __slots__ = ("title", "stages", "limits")
    TITLE_FIELD_NUMBER: _ClassVar[int]
    STAGES_FIELD_NUMBER: _ClassVar[int]
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    title: str
    stages: _containers.RepeatedCompositeFieldContainer[OperationStage]
    limits: OperationLimits
    def __init__(self, title: _Optional[str] = ..., stages: _Optional[_Iterable[_Union[OperationStage, _Mapping]]] = ..., limits: _Optional[_Union[OperationLimits, _Mapping]] = ...) -> None: ...

class OperationStage(_message.Message):
    __slots__ = ("name", "is_final", "steps")
    NAME_FIELD_NUMBER: _ClassVar[int]
    IS_FINAL_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    name: str
    is_final: bool
    steps: _containers.RepeatedCompositeFieldContainer[OperationStep]
    def __init__(self, name: _Optional[str] = ..., is_final: _Optional[bool] = ..., steps: _Optional[_Iterable[_Union[OperationStep, _Mapping]]] = ...) -> None: ...

class OperationStep(_message.Message):
    __slots__ = ("node", "leader_of", "run", "arguments", "drained", "follows")
    NODE_FIELD_NUMBER: _ClassVar[int]
    LEADER_OF_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    FOLLOWS_FIELD_NUMBER: _ClassVar[int]
    node: str
    leader_of: str
    run: str
    arguments: _containers.RepeatedScalarFieldContainer[str]
    drained: bool
    follows: str
    def __init__(self, node: _Optional[str] = ..., leader_of: _Optional[str] = ..., run: _Optional[str] = ..., arguments: _Optional[_Iterable[str]] = ..., drained: _Optional[bool] = ..., follows: _Optional[str] = ...) -> None: ...

class OperationLimits(_message.Message):
    __slots__ = ("at_once", "label", "at_once_per_label", "tries", "failures", "may_strand")
    AT_ONCE_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    AT_ONCE_PER_LABEL_FIELD_NUMBER: _ClassVar[int]
    TRIES_FIELD_NUMBER: _ClassVar[int]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    MAY_STRAND_FIELD_NUMBER: _ClassVar[int]
    at_once: int
    label: str
    at_once_per_label: int
    tries: int
    failures: int
    may_strand: bool
    def __init__(self, at_once: _Optional[int] = ..., label: _Optional[str] = ..., at_once_per_label: _Optional[int] = ..., tries: _Optional[int] = ..., failures: _Optional[int] = ..., may_strand: _Optional[bool] = ...) -> None: ...

class OperationView(_message.Message):
    __slots__ = ("number", "title", "by", "at_ms", "status", "paused", "steps", "steps_done", "each")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    TITLE_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    STEPS_DONE_FIELD_NUMBER: _ClassVar[int]
    EACH_FIELD_NUMBER: _ClassVar[int]
    number: int
    title: str
    by: str
    at_ms: int
    status: OperationStatus
    paused: str
    steps: int
    steps_done: int
    each: _containers.RepeatedCompositeFieldContainer[StepView]
    def __init__(self, number: _Optional[int] = ..., title: _Optional[str] = ..., by: _Optional[str] = ..., at_ms: _Optional[int] = ..., status: _Optional[_Union[OperationStatus, str]] = ..., paused: _Optional[str] = ..., steps: _Optional[int] = ..., steps_done: _Optional[int] = ..., each: _Optional[_Iterable[_Union[StepView, _Mapping]]] = ...) -> None: ...

class StepView(_message.Message):
    __slots__ = ("stage", "step", "status", "node", "attempt", "said")
    STAGE_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    SAID_FIELD_NUMBER: _ClassVar[int]
    stage: str
    step: OperationStep
    status: StepStatus
    node: str
    attempt: int
    said: str
    def __init__(self, stage: _Optional[str] = ..., step: _Optional[_Union[OperationStep, _Mapping]] = ..., status: _Optional[_Union[StepStatus, str]] = ..., node: _Optional[str] = ..., attempt: _Optional[int] = ..., said: _Optional[str] = ...) -> None: ...

class AgentView(_message.Message):
    __slots__ = ("node", "labels", "commands")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NODE_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    COMMANDS_FIELD_NUMBER: _ClassVar[int]
    node: str
    labels: _containers.ScalarMap[str, str]
    commands: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, node: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., commands: _Optional[_Iterable[str]] = ...) -> None: ...

class StepOrder(_message.Message):
    __slots__ = ("operation", "step", "attempt", "token", "run", "arguments", "undoes", "is_repeated")
    OPERATION_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    ARGUMENTS_FIELD_NUMBER: _ClassVar[int]
    UNDOES_FIELD_NUMBER: _ClassVar[int]
    IS_REPEATED_FIELD_NUMBER: _ClassVar[int]
    operation: int
    step: int
    attempt: int
    token: int
    run: str
    arguments: _containers.RepeatedScalarFieldContainer[str]
    undoes: bool
    is_repeated: bool
    def __init__(self, operation: _Optional[int] = ..., step: _Optional[int] = ..., attempt: _Optional[int] = ..., token: _Optional[int] = ..., run: _Optional[str] = ..., arguments: _Optional[_Iterable[str]] = ..., undoes: _Optional[bool] = ..., is_repeated: _Optional[bool] = ...) -> None: ...

class OperationPacing(_message.Message):
    __slots__ = ("canary", "delay_ms", "leaders_last", "window", "wait_max_ms", "covers", "settle_ms")
    CANARY_FIELD_NUMBER: _ClassVar[int]
    DELAY_MS_FIELD_NUMBER: _ClassVar[int]
    LEADERS_LAST_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    WAIT_MAX_MS_FIELD_NUMBER: _ClassVar[int]
    COVERS_FIELD_NUMBER: _ClassVar[int]
    SETTLE_MS_FIELD_NUMBER: _ClassVar[int]
    canary: int
    delay_ms: int
    leaders_last: bool
    window: MaintenanceWindow
    wait_max_ms: int
    covers: str
    settle_ms: int
    def __init__(self, canary: _Optional[int] = ..., delay_ms: _Optional[int] = ..., leaders_last: _Optional[bool] = ..., window: _Optional[_Union[MaintenanceWindow, _Mapping]] = ..., wait_max_ms: _Optional[int] = ..., covers: _Optional[str] = ..., settle_ms: _Optional[int] = ...) -> None: ...

class MaintenanceWindow(_message.Message):
    __slots__ = ("days", "opens_minute", "minutes")
    DAYS_FIELD_NUMBER: _ClassVar[int]
    OPENS_MINUTE_FIELD_NUMBER: _ClassVar[int]
    MINUTES_FIELD_NUMBER: _ClassVar[int]
    days: int
    opens_minute: int
    minutes: int
    def __init__(self, days: _Optional[int] = ..., opens_minute: _Optional[int] = ..., minutes: _Optional[int] = ...) -> None: ...

class NodeHealth(_message.Message):
    __slots__ = ("passes", "problem")
    PASSES_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    passes: bool
    problem: str
    def __init__(self, passes: _Optional[bool] = ..., problem: _Optional[str] = ...) -> None: ...

class AgentOrder(_message.Message):
    __slots__ = ("order", "first_token", "is_interrupted", "drains")
    ORDER_FIELD_NUMBER: _ClassVar[int]
    FIRST_TOKEN_FIELD_NUMBER: _ClassVar[int]
    IS_INTERRUPTED_FIELD_NUMBER: _ClassVar[int]
    DRAINS_FIELD_NUMBER: _ClassVar[int]
    order: StepOrder
    first_token: int
    is_interrupted: bool
    drains: bool
    def __init__(self, order: _Optional[_Union[StepOrder, _Mapping]] = ..., first_token: _Optional[int] = ..., is_interrupted: _Optional[bool] = ..., drains: _Optional[bool] = ...) -> None: ...

class OperationDetail(_message.Message):
    __slots__ = ("view", "pacing", "is_over", "is_cancelled", "steps_skipped", "excluded", "each", "steps_succeeded")
    VIEW_FIELD_NUMBER: _ClassVar[int]
    PACING_FIELD_NUMBER: _ClassVar[int]
    IS_OVER_FIELD_NUMBER: _ClassVar[int]
    IS_CANCELLED_FIELD_NUMBER: _ClassVar[int]
    STEPS_SKIPPED_FIELD_NUMBER: _ClassVar[int]
    EXCLUDED_FIELD_NUMBER: _ClassVar[int]
    EACH_FIELD_NUMBER: _ClassVar[int]
    STEPS_SUCCEEDED_FIELD_NUMBER: _ClassVar[int]
    view: OperationView
    pacing: OperationPacing
    is_over: bool
    is_cancelled: bool
    steps_skipped: int
    excluded: _containers.RepeatedScalarFieldContainer[str]
    each: _containers.RepeatedCompositeFieldContainer[StepDetail]
    steps_succeeded: int
    def __init__(self, view: _Optional[_Union[OperationView, _Mapping]] = ..., pacing: _Optional[_Union[OperationPacing, _Mapping]] = ..., is_over: _Optional[bool] = ..., is_cancelled: _Optional[bool] = ..., steps_skipped: _Optional[int] = ..., excluded: _Optional[_Iterable[str]] = ..., each: _Optional[_Iterable[_Union[StepDetail, _Mapping]]] = ..., steps_succeeded: _Optional[int] = ...) -> None: ...

class StepDetail(_message.Message):
    __slots__ = ("view", "began_ms", "ended_ms", "stdout", "stderr")
    VIEW_FIELD_NUMBER: _ClassVar[int]
    BEGAN_MS_FIELD_NUMBER: _ClassVar[int]
    ENDED_MS_FIELD_NUMBER: _ClassVar[int]
    STDOUT_FIELD_NUMBER: _ClassVar[int]
    STDERR_FIELD_NUMBER: _ClassVar[int]
    view: StepView
    began_ms: int
    ended_ms: int
    stdout: str
    stderr: str
    def __init__(self, view: _Optional[_Union[StepView, _Mapping]] = ..., began_ms: _Optional[int] = ..., ended_ms: _Optional[int] = ..., stdout: _Optional[str] = ..., stderr: _Optional[str] = ...) -> None: ...

class AgentDetail(_message.Message):
    __slots__ = ("view", "is_present", "health", "has_session", "unavailable")
    VIEW_FIELD_NUMBER: _ClassVar[int]
    IS_PRESENT_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    HAS_SESSION_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_FIELD_NUMBER: _ClassVar[int]
    view: AgentView
    is_present: bool
    health: NodeHealth
    has_session: bool
    unavailable: str
    def __init__(self, view: _Optional[_Union[AgentView, _Mapping]] = ..., is_present: _Optional[bool] = ..., health: _Optional[_Union[NodeHealth, _Mapping]] = ..., has_session: _Optional[bool] = ..., unavailable: _Optional[str] = ...) -> None: ...
