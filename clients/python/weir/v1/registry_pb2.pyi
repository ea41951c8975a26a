from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from weir.v1 import types_pb2 as _types_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class LeaseResult(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LEASE_RESULT_UNSPECIFIED: _ClassVar[LeaseResult]
    LEASE_RESULT_RENEWED: _ClassVar[LeaseResult]
    LEASE_RESULT_NOT_FOUND: _ClassVar[LeaseResult]
    LEASE_RESULT_SUPERSEDED: _ClassVar[LeaseResult]
    LEASE_RESULT_EVICTED: _ClassVar[LeaseResult]

class DrainOutcome(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    DRAIN_OUTCOME_UNSPECIFIED: _ClassVar[DrainOutcome]
    DRAIN_OUTCOME_SAFE: _ClassVar[DrainOutcome]
    DRAIN_OUTCOME_DEADLINE: _ClassVar[DrainOutcome]

class PendingReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PENDING_REASON_UNSPECIFIED: _ClassVar[PendingReason]
    PENDING_REASON_NOT_ACKNOWLEDGED: _ClassVar[PendingReason]
    PENDING_REASON_IN_FLIGHT: _ClassVar[PendingReason]
    PENDING_REASON_DISCONNECTED: _ClassVar[PendingReason]
    PENDING_REASON_NOT_SETTLED: _ClassVar[PendingReason]
    PENDING_REASON_LAST_ENDPOINT: _ClassVar[PendingReason]
    PENDING_REASON_REPLICA_UNREACHABLE: _ClassVar[PendingReason]
    PENDING_REASON_ASSUMED_IDLE: _ClassVar[PendingReason]

class NoticeKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    NOTICE_KIND_UNSPECIFIED: _ClassVar[NoticeKind]
    NOTICE_KIND_SUPERSEDED: _ClassVar[NoticeKind]
    NOTICE_KIND_REATTACH: _ClassVar[NoticeKind]
    NOTICE_KIND_EVICTED: _ClassVar[NoticeKind]
LEASE_RESULT_UNSPECIFIED: LeaseResult
LEASE_RESULT_RENEWED: LeaseResult
LEASE_RESULT_NOT_FOUND: LeaseResult
LEASE_RESULT_SUPERSEDED: LeaseResult
LEASE_RESULT_EVICTED: LeaseResult
DRAIN_OUTCOME_UNSPECIFIED: DrainOutcome
DRAIN_OUTCOME_SAFE: DrainOutcome
DRAIN_OUTCOME_DEADLINE: DrainOutcome
PENDING_REASON_UNSPECIFIED: PendingReason
PENDING_REASON_NOT_ACKNOWLEDGED: PendingReason
PENDING_REASON_IN_FLIGHT: PendingReason
PENDING_REASON_DISCONNECTED: PendingReason
PENDING_REASON_NOT_SETTLED: PendingReason
PENDING_REASON_LAST_ENDPOINT: PendingReason
PENDING_REASON_REPLICA_UNREACHABLE: PendingReason
PENDING_REASON_ASSUMED_IDLE: PendingReason
NOTICE_KIND_UNSPECIFIED: NoticeKind
NOTICE_KIND_SUPERSEDED: NoticeKind
NOTICE_KIND_REATTACH: NoticeKind
NOTICE_KIND_EVICTED: NoticeKind

class RegisterRequest(_message.Message):
    __slots__ = ("instance", "service_defaults", "lease_token", "unanswered_ms", "process_age_ms")
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    UNANSWERED_MS_FIELD_NUMBER: _ClassVar[int]
    PROCESS_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    instance: _types_pb2.Instance
    service_defaults: _types_pb2.ServiceDefaults
    lease_token: bytes
    unanswered_ms: int
    process_age_ms: float
    def __init__(self, instance: _Optional[_Union[_types_pb2.Instance, _Mapping]] = ..., service_defaults: _Optional[_Union[_types_pb2.ServiceDefaults, _Mapping]] = ..., lease_token: _Optional[bytes] = ..., unanswered_ms: _Optional[int] = ..., process_age_ms: _Optional[float] = ...) -> None: ...

class RegisterResponse(_message.Message):
    __slots__ = ("registration_id", "generation", "lease_token", "lease", "renew_interval", "warnings", "partitioned")
    REGISTRATION_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    RENEW_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONED_FIELD_NUMBER: _ClassVar[int]
    registration_id: str
    generation: int
    lease_token: bytes
    lease: _duration_pb2.Duration
    renew_interval: _duration_pb2.Duration
    warnings: _containers.RepeatedCompositeFieldContainer[RegistrationWarning]
    partitioned: bool
    def __init__(self, registration_id: _Optional[str] = ..., generation: _Optional[int] = ..., lease_token: _Optional[bytes] = ..., lease: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., renew_interval: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., warnings: _Optional[_Iterable[_Union[RegistrationWarning, _Mapping]]] = ..., partitioned: bool = ...) -> None: ...

class RegistrationWarning(_message.Message):
    __slots__ = ("check", "message")
    CHECK_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    check: str
    message: str
    def __init__(self, check: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class LeaseKey(_message.Message):
    __slots__ = ("namespace", "service", "instance_id", "registration_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    REGISTRATION_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    service: str
    instance_id: str
    registration_id: str
    def __init__(self, namespace: _Optional[str] = ..., service: _Optional[str] = ..., instance_id: _Optional[str] = ..., registration_id: _Optional[str] = ...) -> None: ...

class RenewRequest(_message.Message):
    __slots__ = ("leases",)
    LEASES_FIELD_NUMBER: _ClassVar[int]
    leases: _containers.RepeatedCompositeFieldContainer[LeaseKey]
    def __init__(self, leases: _Optional[_Iterable[_Union[LeaseKey, _Mapping]]] = ...) -> None: ...

class RenewResponse(_message.Message):
    __slots__ = ("results", "partitioned")
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    PARTITIONED_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedScalarFieldContainer[LeaseResult]
    partitioned: bool
    def __init__(self, results: _Optional[_Iterable[_Union[LeaseResult, str]]] = ..., partitioned: bool = ...) -> None: ...

class DeregisterRequest(_message.Message):
    __slots__ = ("lease",)
    LEASE_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseKey
    def __init__(self, lease: _Optional[_Union[LeaseKey, _Mapping]] = ...) -> None: ...

class DeregisterResponse(_message.Message):
    __slots__ = ("registration_id",)
    REGISTRATION_ID_FIELD_NUMBER: _ClassVar[int]
    registration_id: str
    def __init__(self, registration_id: _Optional[str] = ...) -> None: ...

class DrainRequest(_message.Message):
    __slots__ = ("lease", "deadline")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseKey
    deadline: _duration_pb2.Duration
    def __init__(self, lease: _Optional[_Union[LeaseKey, _Mapping]] = ..., deadline: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class PendingAgent(_message.Message):
    __slots__ = ("agent_id", "reason", "detail", "remaining_ms")
    AGENT_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    agent_id: str
    reason: PendingReason
    detail: str
    remaining_ms: int
    def __init__(self, agent_id: _Optional[str] = ..., reason: _Optional[_Union[PendingReason, str]] = ..., detail: _Optional[str] = ..., remaining_ms: _Optional[int] = ...) -> None: ...

class DrainResponse(_message.Message):
    __slots__ = ("outcome", "pending", "waited", "agent_count")
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    PENDING_FIELD_NUMBER: _ClassVar[int]
    WAITED_FIELD_NUMBER: _ClassVar[int]
    AGENT_COUNT_FIELD_NUMBER: _ClassVar[int]
    outcome: DrainOutcome
    pending: _containers.RepeatedCompositeFieldContainer[PendingAgent]
    waited: _duration_pb2.Duration
    agent_count: int
    def __init__(self, outcome: _Optional[_Union[DrainOutcome, str]] = ..., pending: _Optional[_Iterable[_Union[PendingAgent, _Mapping]]] = ..., waited: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., agent_count: _Optional[int] = ...) -> None: ...

class UndrainRequest(_message.Message):
    __slots__ = ("lease",)
    LEASE_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseKey
    def __init__(self, lease: _Optional[_Union[LeaseKey, _Mapping]] = ...) -> None: ...

class UndrainResponse(_message.Message):
    __slots__ = ("operator_revision",)
    OPERATOR_REVISION_FIELD_NUMBER: _ClassVar[int]
    operator_revision: int
    def __init__(self, operator_revision: _Optional[int] = ...) -> None: ...

class AttachRequest(_message.Message):
    __slots__ = ("hello", "register", "beat", "health", "deregister")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    REGISTER_FIELD_NUMBER: _ClassVar[int]
    BEAT_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    DEREGISTER_FIELD_NUMBER: _ClassVar[int]
    hello: AttachHello
    register: RegisterBatch
    beat: Beat
    health: HealthBatch
    deregister: DeregisterBatch
    def __init__(self, hello: _Optional[_Union[AttachHello, _Mapping]] = ..., register: _Optional[_Union[RegisterBatch, _Mapping]] = ..., beat: _Optional[_Union[Beat, _Mapping]] = ..., health: _Optional[_Union[HealthBatch, _Mapping]] = ..., deregister: _Optional[_Union[DeregisterBatch, _Mapping]] = ...) -> None: ...

class AttachHello(_message.Message):
    __slots__ = ("client_id", "software_version")
    CLIENT_ID_FIELD_NUMBER: _ClassVar[int]
    SOFTWARE_VERSION_FIELD_NUMBER: _ClassVar[int]
    client_id: str
    software_version: str
    def __init__(self, client_id: _Optional[str] = ..., software_version: _Optional[str] = ...) -> None: ...

class Registration(_message.Message):
    __slots__ = ("instance", "service_defaults", "lease_token", "unanswered_ms", "process_age_ms")
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    LEASE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    UNANSWERED_MS_FIELD_NUMBER: _ClassVar[int]
    PROCESS_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    instance: _types_pb2.Instance
    service_defaults: _types_pb2.ServiceDefaults
    lease_token: bytes
    unanswered_ms: int
    process_age_ms: float
    def __init__(self, instance: _Optional[_Union[_types_pb2.Instance, _Mapping]] = ..., service_defaults: _Optional[_Union[_types_pb2.ServiceDefaults, _Mapping]] = ..., lease_token: _Optional[bytes] = ..., unanswered_ms: _Optional[int] = ..., process_age_ms: _Optional[float] = ...) -> None: ...

class RegisterBatch(_message.Message):
    __slots__ = ("request_id", "registrations")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    REGISTRATIONS_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    registrations: _containers.RepeatedCompositeFieldContainer[Registration]
    def __init__(self, request_id: _Optional[int] = ..., registrations: _Optional[_Iterable[_Union[Registration, _Mapping]]] = ...) -> None: ...

class Beat(_message.Message):
    __slots__ = ("sequence", "unannounced")
    SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    UNANNOUNCED_FIELD_NUMBER: _ClassVar[int]
    sequence: int
    unannounced: bool
    def __init__(self, sequence: _Optional[int] = ..., unannounced: bool = ...) -> None: ...

class HealthReport(_message.Message):
    __slots__ = ("lease", "health")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseKey
    health: _types_pb2.Health
    def __init__(self, lease: _Optional[_Union[LeaseKey, _Mapping]] = ..., health: _Optional[_Union[_types_pb2.Health, str]] = ...) -> None: ...

class HealthBatch(_message.Message):
    __slots__ = ("reports",)
    REPORTS_FIELD_NUMBER: _ClassVar[int]
    reports: _containers.RepeatedCompositeFieldContainer[HealthReport]
    def __init__(self, reports: _Optional[_Iterable[_Union[HealthReport, _Mapping]]] = ...) -> None: ...

class DeregisterBatch(_message.Message):
    __slots__ = ("request_id", "leases")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    LEASES_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    leases: _containers.RepeatedCompositeFieldContainer[LeaseKey]
    def __init__(self, request_id: _Optional[int] = ..., leases: _Optional[_Iterable[_Union[LeaseKey, _Mapping]]] = ...) -> None: ...

class AttachResponse(_message.Message):
    __slots__ = ("welcome", "registered", "beat", "deregistered", "notice", "drain")
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_FIELD_NUMBER: _ClassVar[int]
    BEAT_FIELD_NUMBER: _ClassVar[int]
    DEREGISTERED_FIELD_NUMBER: _ClassVar[int]
    NOTICE_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    welcome: AttachWelcome
    registered: RegisterResults
    beat: Beat
    deregistered: DeregisterResults
    notice: InstanceNotice
    drain: SessionDrain
    def __init__(self, welcome: _Optional[_Union[AttachWelcome, _Mapping]] = ..., registered: _Optional[_Union[RegisterResults, _Mapping]] = ..., beat: _Optional[_Union[Beat, _Mapping]] = ..., deregistered: _Optional[_Union[DeregisterResults, _Mapping]] = ..., notice: _Optional[_Union[InstanceNotice, _Mapping]] = ..., drain: _Optional[_Union[SessionDrain, _Mapping]] = ...) -> None: ...

class AttachWelcome(_message.Message):
    __slots__ = ("session_id", "renew_interval", "replica_id", "replicas")
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    RENEW_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    REPLICA_ID_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    session_id: str
    renew_interval: _duration_pb2.Duration
    replica_id: str
    replicas: _containers.RepeatedCompositeFieldContainer[_types_pb2.ReplicaAddress]
    def __init__(self, session_id: _Optional[str] = ..., renew_interval: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., replica_id: _Optional[str] = ..., replicas: _Optional[_Iterable[_Union[_types_pb2.ReplicaAddress, _Mapping]]] = ...) -> None: ...

class RegisterResult(_message.Message):
    __slots__ = ("accepted", "code", "reason", "message")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    accepted: RegisterResponse
    code: int
    reason: str
    message: str
    def __init__(self, accepted: _Optional[_Union[RegisterResponse, _Mapping]] = ..., code: _Optional[int] = ..., reason: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class RegisterResults(_message.Message):
    __slots__ = ("request_id", "results", "unannounced")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    UNANNOUNCED_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    results: _containers.RepeatedCompositeFieldContainer[RegisterResult]
    unannounced: bool
    def __init__(self, request_id: _Optional[int] = ..., results: _Optional[_Iterable[_Union[RegisterResult, _Mapping]]] = ..., unannounced: bool = ...) -> None: ...

class DeregisterResults(_message.Message):
    __slots__ = ("request_id", "results")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    results: _containers.RepeatedScalarFieldContainer[LeaseResult]
    def __init__(self, request_id: _Optional[int] = ..., results: _Optional[_Iterable[_Union[LeaseResult, str]]] = ...) -> None: ...

class InstanceNotice(_message.Message):
    __slots__ = ("lease", "kind", "detail")
    LEASE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    lease: LeaseKey
    kind: NoticeKind
    detail: str
    def __init__(self, lease: _Optional[_Union[LeaseKey, _Mapping]] = ..., kind: _Optional[_Union[NoticeKind, str]] = ..., detail: _Optional[str] = ...) -> None: ...

class SessionDrain(_message.Message):
    __slots__ = ("retry_after", "replicas", "move_to")
    RETRY_AFTER_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    MOVE_TO_FIELD_NUMBER: _ClassVar[int]
    retry_after: _duration_pb2.Duration
    replicas: _containers.RepeatedCompositeFieldContainer[_types_pb2.ReplicaAddress]
    move_to: str
    def __init__(self, retry_after: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., replicas: _Optional[_Iterable[_Union[_types_pb2.ReplicaAddress, _Mapping]]] = ..., move_to: _Optional[str] = ...) -> None: ...

class ListServicesRequest(_message.Message):
    __slots__ = ("namespace", "page_size", "page_token")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    page_size: int
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListServicesResponse(_message.Message):
    __slots__ = ("services", "next_page_token")
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    services: _containers.RepeatedCompositeFieldContainer[_types_pb2.Service]
    next_page_token: str
    def __init__(self, services: _Optional[_Iterable[_Union[_types_pb2.Service, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ListInstancesRequest(_message.Message):
    __slots__ = ("namespace", "service", "metadata", "page_size", "page_token")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    service: str
    metadata: _containers.ScalarMap[str, str]
    page_size: int
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., service: _Optional[str] = ..., metadata: _Optional[_Mapping[str, str]] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class InstanceView(_message.Message):
    __slots__ = ("instance", "state", "effective_weight", "draining", "operator_revision", "lease_remaining", "session_id", "registered_at", "service_defaults", "unannounced", "in_maintenance")
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    EFFECTIVE_WEIGHT_FIELD_NUMBER: _ClassVar[int]
    DRAINING_FIELD_NUMBER: _ClassVar[int]
    OPERATOR_REVISION_FIELD_NUMBER: _ClassVar[int]
    LEASE_REMAINING_FIELD_NUMBER: _ClassVar[int]
    SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_AT_FIELD_NUMBER: _ClassVar[int]
    SERVICE_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    UNANNOUNCED_FIELD_NUMBER: _ClassVar[int]
    IN_MAINTENANCE_FIELD_NUMBER: _ClassVar[int]
    instance: _types_pb2.Instance
    state: _types_pb2.EndpointState
    effective_weight: int
    draining: bool
    operator_revision: int
    lease_remaining: _duration_pb2.Duration
    session_id: str
    registered_at: _timestamp_pb2.Timestamp
    service_defaults: _types_pb2.ServiceDefaults
    unannounced: bool
    in_maintenance: bool
    def __init__(self, instance: _Optional[_Union[_types_pb2.Instance, _Mapping]] = ..., state: _Optional[_Union[_types_pb2.EndpointState, str]] = ..., effective_weight: _Optional[int] = ..., draining: bool = ..., operator_revision: _Optional[int] = ..., lease_remaining: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., session_id: _Optional[str] = ..., registered_at: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., service_defaults: _Optional[_Union[_types_pb2.ServiceDefaults, _Mapping]] = ..., unannounced: bool = ..., in_maintenance: bool = ...) -> None: ...

class ListInstancesResponse(_message.Message):
    __slots__ = ("instances", "next_page_token")
    INSTANCES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    instances: _containers.RepeatedCompositeFieldContainer[InstanceView]
    next_page_token: str
    def __init__(self, instances: _Optional[_Iterable[_Union[InstanceView, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...
