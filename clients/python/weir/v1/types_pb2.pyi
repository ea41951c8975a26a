from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Protocol(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PROTOCOL_UNSPECIFIED: _ClassVar[Protocol]
    PROTOCOL_HTTP1: _ClassVar[Protocol]
    PROTOCOL_HTTP2: _ClassVar[Protocol]
    PROTOCOL_GRPC: _ClassVar[Protocol]
    PROTOCOL_TCP: _ClassVar[Protocol]

class Health(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    HEALTH_UNSPECIFIED: _ClassVar[Health]
    HEALTH_HEALTHY: _ClassVar[Health]
    HEALTH_UNHEALTHY: _ClassVar[Health]

class EndpointState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ENDPOINT_STATE_UNSPECIFIED: _ClassVar[EndpointState]
    ENDPOINT_STATE_HEALTHY: _ClassVar[EndpointState]
    ENDPOINT_STATE_UNHEALTHY: _ClassVar[EndpointState]
    ENDPOINT_STATE_SUSPECT: _ClassVar[EndpointState]
    ENDPOINT_STATE_DRAINING: _ClassVar[EndpointState]

class RemovalReason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REMOVAL_REASON_UNSPECIFIED: _ClassVar[RemovalReason]
    REMOVAL_REASON_DEREGISTERED: _ClassVar[RemovalReason]
    REMOVAL_REASON_EXPIRED: _ClassVar[RemovalReason]
    REMOVAL_REASON_SUPERSEDED: _ClassVar[RemovalReason]
    REMOVAL_REASON_EVICTED: _ClassVar[RemovalReason]
    REMOVAL_REASON_FILTERED: _ClassVar[RemovalReason]
PROTOCOL_UNSPECIFIED: Protocol
PROTOCOL_HTTP1: Protocol
PROTOCOL_HTTP2: Protocol
PROTOCOL_GRPC: Protocol
PROTOCOL_TCP: Protocol
HEALTH_UNSPECIFIED: Health
HEALTH_HEALTHY: Health
HEALTH_UNHEALTHY: Health
ENDPOINT_STATE_UNSPECIFIED: EndpointState
ENDPOINT_STATE_HEALTHY: EndpointState
ENDPOINT_STATE_UNHEALTHY: EndpointState
ENDPOINT_STATE_SUSPECT: EndpointState
ENDPOINT_STATE_DRAINING: EndpointState
REMOVAL_REASON_UNSPECIFIED: RemovalReason
REMOVAL_REASON_DEREGISTERED: RemovalReason
REMOVAL_REASON_EXPIRED: RemovalReason
REMOVAL_REASON_SUPERSEDED: RemovalReason
REMOVAL_REASON_EVICTED: RemovalReason
REMOVAL_REASON_FILTERED: RemovalReason

class Address(_message.Message):
    __slots__ = ("ip", "hostname", "unix_path")
    IP_FIELD_NUMBER: _ClassVar[int]
    HOSTNAME_FIELD_NUMBER: _ClassVar[int]
    UNIX_PATH_FIELD_NUMBER: _ClassVar[int]
    ip: str
    hostname: str
    unix_path: str
    def __init__(self, ip: _Optional[str] = ..., hostname: _Optional[str] = ..., unix_path: _Optional[str] = ...) -> None: ...

class Port(_message.Message):
    __slots__ = ("name", "port", "protocol")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    name: str
    port: int
    protocol: Protocol
    def __init__(self, name: _Optional[str] = ..., port: _Optional[int] = ..., protocol: _Optional[_Union[Protocol, str]] = ...) -> None: ...

class Locality(_message.Message):
    __slots__ = ("region", "zone", "sub_zone")
    REGION_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    SUB_ZONE_FIELD_NUMBER: _ClassVar[int]
    region: str
    zone: str
    sub_zone: str
    def __init__(self, region: _Optional[str] = ..., zone: _Optional[str] = ..., sub_zone: _Optional[str] = ...) -> None: ...

class Instance(_message.Message):
    __slots__ = ("namespace", "service", "id", "address", "ports", "weight", "priority", "locality", "metadata", "health", "registration_id", "generation", "lease", "registered_by")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LOCALITY_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    HEALTH_FIELD_NUMBER: _ClassVar[int]
    REGISTRATION_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REGISTERED_BY_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    service: str
    id: str
    address: Address
    ports: _containers.RepeatedCompositeFieldContainer[Port]
    weight: int
    priority: int
    locality: Locality
    metadata: _containers.ScalarMap[str, str]
    health: Health
    registration_id: str
    generation: int
    lease: _duration_pb2.Duration
    registered_by: str
    def __init__(self, namespace: _Optional[str] = ..., service: _Optional[str] = ..., id: _Optional[str] = ..., address: _Optional[_Union[Address, _Mapping]] = ..., ports: _Optional[_Iterable[_Union[Port, _Mapping]]] = ..., weight: _Optional[int] = ..., priority: _Optional[int] = ..., locality: _Optional[_Union[Locality, _Mapping]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., health: _Optional[_Union[Health, str]] = ..., registration_id: _Optional[str] = ..., generation: _Optional[int] = ..., lease: _Optional[_Union[_duration_pb2.Duration, _Mapping]] = ..., registered_by: _Optional[str] = ...) -> None: ...

class ServiceDefaults(_message.Message):
    __slots__ = ("protocol", "policy")
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    protocol: Protocol
    policy: str
    def __init__(self, protocol: _Optional[_Union[Protocol, str]] = ..., policy: _Optional[str] = ...) -> None: ...

class Service(_message.Message):
    __slots__ = ("namespace", "name", "defaults", "instance_count", "healthy_count", "has_conflicting_defaults", "port_protocols", "resources", "resources_position")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_COUNT_FIELD_NUMBER: _ClassVar[int]
    HEALTHY_COUNT_FIELD_NUMBER: _ClassVar[int]
    HAS_CONFLICTING_DEFAULTS_FIELD_NUMBER: _ClassVar[int]
    PORT_PROTOCOLS_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_FIELD_NUMBER: _ClassVar[int]
    RESOURCES_POSITION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    name: str
    defaults: ServiceDefaults
    instance_count: int
    healthy_count: int
    has_conflicting_defaults: bool
    port_protocols: _containers.RepeatedScalarFieldContainer[Protocol]
    resources: _containers.RepeatedCompositeFieldContainer[ServiceResource]
    resources_position: ResourcesPosition
    def __init__(self, namespace: _Optional[str] = ..., name: _Optional[str] = ..., defaults: _Optional[_Union[ServiceDefaults, _Mapping]] = ..., instance_count: _Optional[int] = ..., healthy_count: _Optional[int] = ..., has_conflicting_defaults: bool = ..., port_protocols: _Optional[_Iterable[_Union[Protocol, str]]] = ..., resources: _Optional[_Iterable[_Union[ServiceResource, _Mapping]]] = ..., resources_position: _Optional[_Union[ResourcesPosition, _Mapping]] = ...) -> None: ...

class ResourcesPosition(_message.Message):
    __slots__ = ("store", "revision")
    STORE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    store: int
    revision: int
    def __init__(self, store: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class ServiceResource(_message.Message):
    __slots__ = ("kind", "spec", "revision")
    KIND_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    kind: str
    spec: str
    revision: int
    def __init__(self, kind: _Optional[str] = ..., spec: _Optional[str] = ..., revision: _Optional[int] = ...) -> None: ...

class Endpoint(_message.Message):
    __slots__ = ("id", "registration_id", "address", "ports", "weight", "priority", "locality", "state", "metadata", "hash", "operator_revision", "first_registered", "content_version", "in_maintenance")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ID_FIELD_NUMBER: _ClassVar[int]
    REGISTRATION_ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    LOCALITY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_NUMBER: _ClassVar[int]
    OPERATOR_REVISION_FIELD_NUMBER: _ClassVar[int]
    FIRST_REGISTERED_FIELD_NUMBER: _ClassVar[int]
    CONTENT_VERSION_FIELD_NUMBER: _ClassVar[int]
    IN_MAINTENANCE_FIELD_NUMBER: _ClassVar[int]
    id: str
    registration_id: str
    address: Address
    ports: _containers.RepeatedCompositeFieldContainer[Port]
    weight: int
    priority: int
    locality: Locality
    state: EndpointState
    metadata: _containers.ScalarMap[str, str]
    hash: int
    operator_revision: int
    first_registered: int
    content_version: _containers.RepeatedScalarFieldContainer[int]
    in_maintenance: bool
    def __init__(self, id: _Optional[str] = ..., registration_id: _Optional[str] = ..., address: _Optional[_Union[Address, _Mapping]] = ..., ports: _Optional[_Iterable[_Union[Port, _Mapping]]] = ..., weight: _Optional[int] = ..., priority: _Optional[int] = ..., locality: _Optional[_Union[Locality, _Mapping]] = ..., state: _Optional[_Union[EndpointState, str]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., hash: _Optional[int] = ..., operator_revision: _Optional[int] = ..., first_registered: _Optional[int] = ..., content_version: _Optional[_Iterable[int]] = ..., in_maintenance: bool = ...) -> None: ...

class ReplicaAddress(_message.Message):
    __slots__ = ("replica_id", "address")
    REPLICA_ID_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    replica_id: str
    address: str
    def __init__(self, replica_id: _Optional[str] = ..., address: _Optional[str] = ...) -> None: ...
