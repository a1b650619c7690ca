from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AccessRole(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACCESS_ROLE_UNSPECIFIED: _ClassVar[AccessRole]
    ACCESS_ROLE_VIEWER: _ClassVar[AccessRole]
    ACCESS_ROLE_NODE: _ClassVar[AccessRole]
    ACCESS_ROLE_OPERATOR: _ClassVar[AccessRole]
    ACCESS_ROLE_ADMIN: _ClassVar[AccessRole]
    ACCESS_ROLE_APPROVER: _ClassVar[AccessRole]
ACCESS_ROLE_UNSPECIFIED: AccessRole
ACCESS_ROLE_VIEWER: AccessRole
ACCESS_ROLE_NODE: AccessRole
ACCESS_ROLE_OPERATOR: AccessRole
ACCESS_ROLE_ADMIN: AccessRole
ACCESS_ROLE_APPROVER: AccessRole

class UserRole(_message.Message):
    __slots__ = ("user", "role", "prefix")
    USER_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    user: str
    role: AccessRole
    prefix: str
    def __init__(self, user: _Optional[str] = ..., role: _Optional[_Union[AccessRole, str]] = ..., prefix: _Optional[str] = ...) -> None: ...

class ApprovalRule(_message.Message):
    __slots__ = ("action", "approvals", "within_ms")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    APPROVALS_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    WITHIN_MS_FIELD_NUMBER: _ClassVar[int]
    action: str
    approvals: int
    within_ms: int
    def __init__(self, action: _Optional[str] = ..., approvals: _Optional[int] = ..., within_ms: _Optional[int] = ..., **kwargs) -> None: ...

class WaitingChange(_message.Message):
    __slots__ = ("number", "what", "by", "asked_at_ms", "left_ms", "rule", "approved_by")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    WHAT_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    ASKED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    LEFT_MS_FIELD_NUMBER: _ClassVar[int]
    RULE_FIELD_NUMBER: _ClassVar[int]
    APPROVED_BY_FIELD_NUMBER: _ClassVar[int]
    number: int
    what: str
    by: str
    asked_at_ms: int
    left_ms: int
    rule: ApprovalRule
    approved_by: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, number: _Optional[int] = ..., what: _Optional[str] = ..., by: _Optional[str] = ..., asked_at_ms: _Optional[int] = ..., left_ms: _Optional[int] = ..., rule: _Optional[_Union[ApprovalRule, _Mapping]] = ..., approved_by: _Optional[_Iterable[str]] = ...) -> None: ...

class Override(_message.Message):
    __slots__ = ("number", "what", "asked_by", "by", "reason", "at_ms")
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    WHAT_FIELD_NUMBER: _ClassVar[int]
    ASKED_BY_FIELD_NUMBER: _ClassVar[int]
    BY_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    AT_MS_FIELD_NUMBER: _ClassVar[int]
    number: int
    what: str
    asked_by: str
    by: str
    reason: str
    at_ms: int
    def __init__(self, number: _Optional[int] = ..., what: _Optional[str] = ..., asked_by: _Optional[str] = ..., by: _Optional[str] = ..., reason: _Optional[str] = ..., at_ms: _Optional[int] = ...) -> None: ...

class LoginRequest(_message.Message):
    __slots__ = ("name", "password")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PASSWORD_FIELD_NUMBER: _ClassVar[int]
    name: str
    password: str
    def __init__(self, name: _Optional[str] = ..., password: _Optional[str] = ...) -> None: ...

class LoginReply(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...
