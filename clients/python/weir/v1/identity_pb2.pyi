from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class RootLink(_message.Message):
    __slots__ = ("cert", "anchor", "succession")
    CERT_FIELD_NUMBER: _ClassVar[int]
    ANCHOR_FIELD_NUMBER: _ClassVar[int]
    SUCCESSION_FIELD_NUMBER: _ClassVar[int]
    cert: str
    anchor: str
    succession: str
    def __init__(self, cert: _Optional[str] = ..., anchor: _Optional[str] = ..., succession: _Optional[str] = ...) -> None: ...

class MeshTrust(_message.Message):
    __slots__ = ("trust_domain", "version", "roots", "mode", "revoked", "pin", "generation", "receipt", "regions")
    TRUST_DOMAIN_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ROOTS_FIELD_NUMBER: _ClassVar[int]
    MODE_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    PIN_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    RECEIPT_FIELD_NUMBER: _ClassVar[int]
    REGIONS_FIELD_NUMBER: _ClassVar[int]
    trust_domain: str
    version: int
    roots: str
    mode: str
    revoked: _containers.RepeatedScalarFieldContainer[str]
    pin: str
    generation: int
    receipt: str
    regions: _containers.RepeatedCompositeFieldContainer[ForeignTrust]
    def __init__(self, trust_domain: _Optional[str] = ..., version: _Optional[int] = ..., roots: _Optional[str] = ..., mode: _Optional[str] = ..., revoked: _Optional[_Iterable[str]] = ..., pin: _Optional[str] = ..., generation: _Optional[int] = ..., receipt: _Optional[str] = ..., regions: _Optional[_Iterable[_Union[ForeignTrust, _Mapping]]] = ...) -> None: ...

class ForeignTrust(_message.Message):
    __slots__ = ("name", "trust_domain", "roots", "revoked", "relay")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TRUST_DOMAIN_FIELD_NUMBER: _ClassVar[int]
    ROOTS_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    RELAY_FIELD_NUMBER: _ClassVar[int]
    name: str
    trust_domain: str
    roots: str
    revoked: _containers.RepeatedScalarFieldContainer[str]
    relay: str
    def __init__(self, name: _Optional[str] = ..., trust_domain: _Optional[str] = ..., roots: _Optional[str] = ..., revoked: _Optional[_Iterable[str]] = ..., relay: _Optional[str] = ...) -> None: ...

class GetRootsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetRootsResponse(_message.Message):
    __slots__ = ("roots",)
    ROOTS_FIELD_NUMBER: _ClassVar[int]
    roots: _containers.RepeatedCompositeFieldContainer[RootLink]
    def __init__(self, roots: _Optional[_Iterable[_Union[RootLink, _Mapping]]] = ...) -> None: ...

class JoinRequest(_message.Message):
    __slots__ = ("token", "public_key", "replica_id", "service_account_token", "present_id", "machine", "nats_address", "nats_pin")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    REPLICA_ID_FIELD_NUMBER: _ClassVar[int]
    SERVICE_ACCOUNT_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PRESENT_ID_FIELD_NUMBER: _ClassVar[int]
    MACHINE_FIELD_NUMBER: _ClassVar[int]
    NATS_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    NATS_PIN_FIELD_NUMBER: _ClassVar[int]
    token: str
    public_key: str
    replica_id: str
    service_account_token: str
    present_id: str
    machine: str
    nats_address: str
    nats_pin: str
    def __init__(self, token: _Optional[str] = ..., public_key: _Optional[str] = ..., replica_id: _Optional[str] = ..., service_account_token: _Optional[str] = ..., present_id: _Optional[str] = ..., machine: _Optional[str] = ..., nats_address: _Optional[str] = ..., nats_pin: _Optional[str] = ...) -> None: ...

class JoinResponse(_message.Message):
    __slots__ = ("certificates", "trust", "authority")
    CERTIFICATES_FIELD_NUMBER: _ClassVar[int]
    TRUST_FIELD_NUMBER: _ClassVar[int]
    AUTHORITY_FIELD_NUMBER: _ClassVar[int]
    certificates: _containers.RepeatedScalarFieldContainer[str]
    trust: MeshTrust
    authority: str
    def __init__(self, certificates: _Optional[_Iterable[str]] = ..., trust: _Optional[_Union[MeshTrust, _Mapping]] = ..., authority: _Optional[str] = ...) -> None: ...

class RenewCertificatesRequest(_message.Message):
    __slots__ = ("certificate", "public_key", "signature", "receipt")
    CERTIFICATE_FIELD_NUMBER: _ClassVar[int]
    PUBLIC_KEY_FIELD_NUMBER: _ClassVar[int]
    SIGNATURE_FIELD_NUMBER: _ClassVar[int]
    RECEIPT_FIELD_NUMBER: _ClassVar[int]
    certificate: str
    public_key: str
    signature: str
    receipt: str
    def __init__(self, certificate: _Optional[str] = ..., public_key: _Optional[str] = ..., signature: _Optional[str] = ..., receipt: _Optional[str] = ...) -> None: ...

class RenewCertificatesResponse(_message.Message):
    __slots__ = ("certificates", "trust")
    CERTIFICATES_FIELD_NUMBER: _ClassVar[int]
    TRUST_FIELD_NUMBER: _ClassVar[int]
    certificates: _containers.RepeatedScalarFieldContainer[str]
    trust: MeshTrust
    def __init__(self, certificates: _Optional[_Iterable[str]] = ..., trust: _Optional[_Union[MeshTrust, _Mapping]] = ...) -> None: ...

class GetTrustRequest(_message.Message):
    __slots__ = ("known_version", "problem", "receipt")
    KNOWN_VERSION_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    RECEIPT_FIELD_NUMBER: _ClassVar[int]
    known_version: int
    problem: str
    receipt: str
    def __init__(self, known_version: _Optional[int] = ..., problem: _Optional[str] = ..., receipt: _Optional[str] = ...) -> None: ...

class GetTrustResponse(_message.Message):
    __slots__ = ("trust", "replicas")
    TRUST_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    trust: MeshTrust
    replicas: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, trust: _Optional[_Union[MeshTrust, _Mapping]] = ..., replicas: _Optional[_Iterable[str]] = ...) -> None: ...

class TokenView(_message.Message):
    __slots__ = ("id", "role", "names", "bearer", "uses", "used", "expire_time", "created_by")
    ID_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    BEARER_FIELD_NUMBER: _ClassVar[int]
    USES_FIELD_NUMBER: _ClassVar[int]
    USED_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    id: str
    role: str
    names: _containers.RepeatedScalarFieldContainer[str]
    bearer: bool
    uses: int
    used: int
    expire_time: _timestamp_pb2.Timestamp
    created_by: str
    def __init__(self, id: _Optional[str] = ..., role: _Optional[str] = ..., names: _Optional[_Iterable[str]] = ..., bearer: bool = ..., uses: _Optional[int] = ..., used: _Optional[int] = ..., expire_time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., created_by: _Optional[str] = ...) -> None: ...

class CreateTokenRequest(_message.Message):
    __slots__ = ("role", "names", "bearer", "uses", "ttl_seconds", "addresses")
    ROLE_FIELD_NUMBER: _ClassVar[int]
    NAMES_FIELD_NUMBER: _ClassVar[int]
    BEARER_FIELD_NUMBER: _ClassVar[int]
    USES_FIELD_NUMBER: _ClassVar[int]
    TTL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    ADDRESSES_FIELD_NUMBER: _ClassVar[int]
    role: str
    names: _containers.RepeatedScalarFieldContainer[str]
    bearer: bool
    uses: int
    ttl_seconds: int
    addresses: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, role: _Optional[str] = ..., names: _Optional[_Iterable[str]] = ..., bearer: bool = ..., uses: _Optional[int] = ..., ttl_seconds: _Optional[int] = ..., addresses: _Optional[_Iterable[str]] = ...) -> None: ...

class CreateTokenResponse(_message.Message):
    __slots__ = ("token", "view")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    VIEW_FIELD_NUMBER: _ClassVar[int]
    token: str
    view: TokenView
    def __init__(self, token: _Optional[str] = ..., view: _Optional[_Union[TokenView, _Mapping]] = ...) -> None: ...

class DeleteTokenRequest(_message.Message):
    __slots__ = ("id",)
    ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    def __init__(self, id: _Optional[str] = ...) -> None: ...

class DeleteTokenResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RevokeRequest(_message.Message):
    __slots__ = ("name", "all", "validate_only")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ALL_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    name: str
    all: bool
    validate_only: bool
    def __init__(self, name: _Optional[str] = ..., all: bool = ..., validate_only: bool = ...) -> None: ...

class RevokeResponse(_message.Message):
    __slots__ = ("replica_ids", "ids", "tokens", "holders", "unlisted_count", "deleted_tokens")
    REPLICA_IDS_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    UNLISTED_COUNT_FIELD_NUMBER: _ClassVar[int]
    DELETED_TOKENS_FIELD_NUMBER: _ClassVar[int]
    replica_ids: _containers.RepeatedScalarFieldContainer[str]
    ids: _containers.RepeatedScalarFieldContainer[str]
    tokens: _containers.RepeatedCompositeFieldContainer[TokenView]
    holders: _containers.RepeatedCompositeFieldContainer[HolderView]
    unlisted_count: int
    deleted_tokens: _containers.RepeatedCompositeFieldContainer[TokenView]
    def __init__(self, replica_ids: _Optional[_Iterable[str]] = ..., ids: _Optional[_Iterable[str]] = ..., tokens: _Optional[_Iterable[_Union[TokenView, _Mapping]]] = ..., holders: _Optional[_Iterable[_Union[HolderView, _Mapping]]] = ..., unlisted_count: _Optional[int] = ..., deleted_tokens: _Optional[_Iterable[_Union[TokenView, _Mapping]]] = ...) -> None: ...

class HolderView(_message.Message):
    __slots__ = ("holder", "ids", "machine", "join_time", "created_by")
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    MACHINE_FIELD_NUMBER: _ClassVar[int]
    JOIN_TIME_FIELD_NUMBER: _ClassVar[int]
    CREATED_BY_FIELD_NUMBER: _ClassVar[int]
    holder: str
    ids: _containers.RepeatedScalarFieldContainer[str]
    machine: str
    join_time: _timestamp_pb2.Timestamp
    created_by: str
    def __init__(self, holder: _Optional[str] = ..., ids: _Optional[_Iterable[str]] = ..., machine: _Optional[str] = ..., join_time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., created_by: _Optional[str] = ...) -> None: ...

class ListHoldersRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListHoldersResponse(_message.Message):
    __slots__ = ("holders", "unlisted_count")
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    UNLISTED_COUNT_FIELD_NUMBER: _ClassVar[int]
    holders: _containers.RepeatedCompositeFieldContainer[HolderView]
    unlisted_count: int
    def __init__(self, holders: _Optional[_Iterable[_Union[HolderView, _Mapping]]] = ..., unlisted_count: _Optional[int] = ...) -> None: ...

class RotateRequest(_message.Message):
    __slots__ = ("step", "ca_cert", "ca_key", "certificate_ttl_seconds")
    STEP_FIELD_NUMBER: _ClassVar[int]
    CA_CERT_FIELD_NUMBER: _ClassVar[int]
    CA_KEY_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_TTL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    step: str
    ca_cert: str
    ca_key: str
    certificate_ttl_seconds: int
    def __init__(self, step: _Optional[str] = ..., ca_cert: _Optional[str] = ..., ca_key: _Optional[str] = ..., certificate_ttl_seconds: _Optional[int] = ...) -> None: ...

class RotateResponse(_message.Message):
    __slots__ = ("notes",)
    NOTES_FIELD_NUMBER: _ClassVar[int]
    notes: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, notes: _Optional[_Iterable[str]] = ...) -> None: ...

class SetModeRequest(_message.Message):
    __slots__ = ("mode",)
    MODE_FIELD_NUMBER: _ClassVar[int]
    mode: str
    def __init__(self, mode: _Optional[str] = ...) -> None: ...

class SetModeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetAuthorityRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class RootView(_message.Message):
    __slots__ = ("pin", "state", "own", "expire_time", "state_end_time")
    PIN_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    OWN_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    STATE_END_TIME_FIELD_NUMBER: _ClassVar[int]
    pin: str
    state: str
    own: bool
    expire_time: _timestamp_pb2.Timestamp
    state_end_time: _timestamp_pb2.Timestamp
    def __init__(self, pin: _Optional[str] = ..., state: _Optional[str] = ..., own: bool = ..., expire_time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ..., state_end_time: _Optional[_Union[_timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class AuthorityReplica(_message.Message):
    __slots__ = ("replica_id", "holder")
    REPLICA_ID_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    replica_id: str
    holder: str
    def __init__(self, replica_id: _Optional[str] = ..., holder: _Optional[str] = ...) -> None: ...

class GetAuthorityResponse(_message.Message):
    __slots__ = ("trust", "certificate_ttl_seconds", "roots", "replicas", "tokens", "problem", "cloned_replica_ids", "shared_holders")
    TRUST_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_TTL_SECONDS_FIELD_NUMBER: _ClassVar[int]
    ROOTS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    CLONED_REPLICA_IDS_FIELD_NUMBER: _ClassVar[int]
    SHARED_HOLDERS_FIELD_NUMBER: _ClassVar[int]
    trust: MeshTrust
    certificate_ttl_seconds: int
    roots: _containers.RepeatedCompositeFieldContainer[RootView]
    replicas: _containers.RepeatedCompositeFieldContainer[AuthorityReplica]
    tokens: _containers.RepeatedCompositeFieldContainer[TokenView]
    problem: str
    cloned_replica_ids: _containers.RepeatedScalarFieldContainer[str]
    shared_holders: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, trust: _Optional[_Union[MeshTrust, _Mapping]] = ..., certificate_ttl_seconds: _Optional[int] = ..., roots: _Optional[_Iterable[_Union[RootView, _Mapping]]] = ..., replicas: _Optional[_Iterable[_Union[AuthorityReplica, _Mapping]]] = ..., tokens: _Optional[_Iterable[_Union[TokenView, _Mapping]]] = ..., problem: _Optional[str] = ..., cloned_replica_ids: _Optional[_Iterable[str]] = ..., shared_holders: _Optional[_Iterable[str]] = ...) -> None: ...

class PodReadiness(_message.Message):
    __slots__ = ("state", "detail", "current", "placement")
    STATE_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    CURRENT_FIELD_NUMBER: _ClassVar[int]
    PLACEMENT_FIELD_NUMBER: _ClassVar[int]
    state: str
    detail: str
    current: bool
    placement: PodPlacement
    def __init__(self, state: _Optional[str] = ..., detail: _Optional[str] = ..., current: bool = ..., placement: _Optional[_Union[PodPlacement, _Mapping]] = ...) -> None: ...

class PodPlacement(_message.Message):
    __slots__ = ("zone", "labels", "node")
    class LabelsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    ZONE_FIELD_NUMBER: _ClassVar[int]
    LABELS_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    zone: str
    labels: _containers.ScalarMap[str, str]
    node: str
    def __init__(self, zone: _Optional[str] = ..., labels: _Optional[_Mapping[str, str]] = ..., node: _Optional[str] = ...) -> None: ...

class GetPodReadinessRequest(_message.Message):
    __slots__ = ("known",)
    KNOWN_FIELD_NUMBER: _ClassVar[int]
    known: PodReadiness
    def __init__(self, known: _Optional[_Union[PodReadiness, _Mapping]] = ...) -> None: ...

class GetPodReadinessResponse(_message.Message):
    __slots__ = ("readiness",)
    READINESS_FIELD_NUMBER: _ClassVar[int]
    readiness: PodReadiness
    def __init__(self, readiness: _Optional[_Union[PodReadiness, _Mapping]] = ...) -> None: ...
