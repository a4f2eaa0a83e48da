//! The packet codec, as a program that talks to storage nodes or a fuzzer used it.

use bytes::Bytes;
use cfs_master::ids::PartitionId;
use cfs_master::limits;
use cfs_master::wire::opcode::Opcode;
use cfs_master::wire::packet::{
    EXTRA_LEN_MAX, EncodedHeader, HEADER_LEN, Header, MAGIC, PROTO_VERSION, Packet, PacketError,
    Part, VERSIONS_MAX, Version, decode_versions, first_req_id, versions_len,
};
use cfs_master::wire::result_code::ResultCode;

/// A header with each field set, and a version list.
fn packet() -> Packet {
    let header = Header {
        extent_type: 0x51,
        opcode: Opcode::WRITE,
        result_code: ResultCode::OK,
        remaining_followers: 2,
        crc: 0x0102_0304,
        size: 2,
        arg_len: 3,
        partition_id: PartitionId(5),
        extent_id: 6,
        extent_offset: -1,
        req_id: 7,
        kernel_offset: 8,
        ver_seq: 9,
        proto_version: PROTO_VERSION,
    };
    let versions = vec![Version { ver: 10, del_time: -2, status: 1 }];
    Packet { header, versions, arg: Bytes::from_static(b"arg"), data: Bytes::from_static(b"{}") }
}

/// The same as bytes: fixed header, extra header, version list, argument, data.
const BYTES: [&[u8]; 5] = [
    b"\xff\x51\x03\xf0\x02\x01\x02\x03\x04\0\0\0\x02\0\0\0\x03\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0\x06\xff\xff\xff\xff\xff\xff\xff\xff\
      \0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x08",
    b"\0\0\0\0\0\0\0\x09\0\0\0\x01",
    b"\0\x01\0\0\0\0\0\0\0\x0a\xff\xff\xff\xff\xff\xff\xff\xfe\x01",
    b"arg",
    b"{}",
];

#[test]
fn a_packet_is_written_and_read_as_a_whole() {
    let bytes = BYTES.concat();
    assert_eq!(packet().encode(), bytes);
    assert_eq!([&packet().encode_before_data()[..], b"{}"].concat(), bytes);
    let and_more = Bytes::from([&bytes[..], b"more"].concat());
    let read: Result<(Packet, usize), PacketError> = Packet::decode(&and_more);
    assert_eq!(read, Ok((packet(), bytes.len())));
}

#[test]
fn a_packet_is_read_in_steps() {
    let fixed: &[u8; HEADER_LEN] = BYTES[0].try_into().unwrap();
    let mut header = Header::decode(fixed).unwrap();
    assert_eq!((fixed[0], header.extra_len(), EXTRA_LEN_MAX), (MAGIC, 12, 12));
    header.decode_extra(BYTES[1]);
    assert_eq!(header, packet().header);
    assert!(header.has_versions() && header.data_on_wire());
    assert_eq!(versions_len([0, 1]), Ok(17));
    assert_eq!(decode_versions(&BYTES[2][2..]), packet().versions);
    assert_eq!(header.body_lens(), Ok((3, 2)));
    let encoded: EncodedHeader = header.encode();
    assert_eq!(&encoded[..], [BYTES[0], BYTES[1]].concat());
}

#[test]
fn a_request_and_its_reply_are_made() {
    let request =
        Packet::request(Opcode::LOAD_META_PARTITION, 7, PartitionId(3), Bytes::from_static(b"{}"));
    let header = Header {
        opcode: Opcode(0x44),
        req_id: 7,
        partition_id: PartitionId(3),
        size: 2,
        ..Header::default()
    };
    assert_eq!(request, Packet { header, data: Bytes::from_static(b"{}"), ..Packet::default() });
    let reply = request.reply(ResultCode::ERR, Bytes::from_static(b"why"));
    assert_eq!(
        (reply.header.result_code, reply.header.req_id, &reply.data[..]),
        (ResultCode(0xF8), 7, &b"why"[..])
    );
    assert_eq!(first_req_id(1), (1 << 32) + 2);
}

#[test]
fn wrong_bytes_are_errors() {
    let read = |bytes: &[u8]| Packet::decode(&Bytes::copy_from_slice(bytes)).unwrap_err();
    assert_eq!(read(&[0xFE; HEADER_LEN]), PacketError::BadMagic(0xFE));
    let bytes = BYTES.concat();
    let parts = [Part::Header, Part::Extra, Part::Versions, Part::Argument, Part::Data];
    for (part, before, want) in [(0, 0, 57), (1, 57, 12), (2, 71, 17), (3, 88, 3), (4, 91, 2)] {
        let cut = PacketError::Truncated { part: parts[part], got: want - 1, want };
        assert_eq!(read(&bytes[..before + want - 1]), cut);
    }
    let (arg, data) = (limits::PACKET_ARG_BYTES_MAX, limits::PACKET_BODY_BYTES_MAX);
    let lens = |arg_len: usize, size: usize| {
        Header {
            opcode: Opcode::WRITE,
            arg_len: arg_len as u32,
            size: size as u32,
            ..Header::default()
        }
        .body_lens()
    };
    assert_eq!(lens(arg, data), Ok((arg, data)));
    assert_eq!(lens(arg + 1, 0), Err(PacketError::ArgTooLong { got: arg + 1, limit: arg }));
    assert_eq!(lens(0, data + 1), Err(PacketError::DataTooLong { got: data + 1, limit: data }));
    assert_eq!(
        versions_len([0xFF, 0xFF]),
        Err(PacketError::VersionsTooLong { got: 65_535, limit: VERSIONS_MAX })
    );
    assert_eq!(PacketError::BadMagic(0).to_string(), "bad magic 0x00, want 0xff");
}

/// Each constant with its name and number.
macro_rules! codes {
    ($type:ident: $($name:ident = $number:literal,)*) => { [$(($type::$name, $number, stringify!($name))),*] };
}

#[test]
fn operations_have_their_numbers_and_names() {
    let all = codes! { Opcode:
        CREATE_EXTENT = 0x01, MARK_DELETE = 0x02, WRITE = 0x03, READ = 0x04, STREAM_READ = 0x05,
        STREAM_FOLLOWER_READ = 0x06, GET_ALL_WATERMARKS = 0x07, NOTIFY_REPLICAS_TO_REPAIR = 0x08,
        EXTENT_REPAIR_READ = 0x09, BROADCAST_MIN_APPLIED_ID = 0x0A, RANDOM_WRITE = 0x0F,
        GET_APPLIED_ID = 0x10, GET_PARTITION_SIZE = 0x11, SYNC_RANDOM_WRITE = 0x12,
        SYNC_WRITE = 0x13, READ_TINY_DELETE_RECORD = 0x14, TINY_EXTENT_REPAIR_READ = 0x15,
        GET_MAX_EXTENT_ID_AND_PARTITION_SIZE = 0x16, SNAPSHOT_EXTENT_REPAIR_READ = 0x17,
        SNAPSHOT_EXTENT_REPAIR_RSP = 0x18, META_CREATE_INODE = 0x20, META_UNLINK_INODE = 0x21,
        META_CREATE_DENTRY = 0x22, META_DELETE_DENTRY = 0x23, META_OPEN = 0x24, META_LOOKUP = 0x25,
        META_READ_DIR = 0x26, META_INODE_GET = 0x27, META_BATCH_INODE_GET = 0x28,
        META_EXTENTS_ADD = 0x29, META_EXTENTS_DEL = 0x2A, META_EXTENTS_LIST = 0x2B,
        META_UPDATE_DENTRY = 0x2C, META_TRUNCATE = 0x2D, META_LINK_INODE = 0x2E,
        META_EVICT_INODE = 0x2F, META_SETATTR = 0x30, META_RELEASE_OPEN = 0x31,
        META_FREE_INODES_ON_RAFT_FOLLOWER = 0x32, META_DELETE_INODE = 0x33,
        META_BATCH_EXTENTS_ADD = 0x34, META_SET_XATTR = 0x35, META_GET_XATTR = 0x36,
        META_REMOVE_XATTR = 0x37, META_LIST_XATTR = 0x38, META_BATCH_GET_XATTR = 0x39,
        META_EXTENT_ADD_WITH_CHECK = 0x3A, META_UPDATE_XATTR = 0x3B, META_READ_DIR_ONLY = 0x3C,
        META_READ_DIR_LIMIT = 0x3D, META_LOCK_DIR = 0x3E, CREATE_META_PARTITION = 0x40,
        META_NODE_HEARTBEAT = 0x41, DELETE_META_PARTITION = 0x42, UPDATE_META_PARTITION = 0x43,
        LOAD_META_PARTITION = 0x44, DECOMMISSION_META_PARTITION = 0x45,
        ADD_META_PARTITION_RAFT_MEMBER = 0x46, REMOVE_META_PARTITION_RAFT_MEMBER = 0x47,
        META_PARTITION_TRY_TO_LEADER = 0x48, FREEZE_EMPTY_META_PARTITION = 0x49,
        BACKUP_EMPTY_META_PARTITION = 0x4A, REMOVE_BACKUP_META_PARTITION = 0x4B,
        IS_RAFT_STATUS_OK = 0x4C, META_BATCH_SET_INODE_QUOTA = 0x50,
        META_BATCH_DELETE_INODE_QUOTA = 0x51, META_GET_INODE_QUOTA = 0x52,
        QUOTA_CREATE_INODE = 0x53, QUOTA_CREATE_DENTRY = 0x54, LC_NODE_HEARTBEAT = 0x55,
        LC_NODE_SCAN = 0x56, BATCH_LOCK_NORMAL_EXTENT = 0x57, BATCH_UNLOCK_NORMAL_EXTENT = 0x58,
        BACKUP_READ = 0x59, BACKUP_WRITE = 0x5A, LC_NODE_SNAPSHOT_VER_DEL = 0x5B,
        CREATE_DATA_PARTITION = 0x60, DELETE_DATA_PARTITION = 0x61, LOAD_DATA_PARTITION = 0x62,
        DATA_NODE_HEARTBEAT = 0x63, REPLICATE_FILE = 0x64, DELETE_FILE = 0x65,
        DECOMMISSION_DATA_PARTITION = 0x66, ADD_DATA_PARTITION_RAFT_MEMBER = 0x67,
        REMOVE_DATA_PARTITION_RAFT_MEMBER = 0x68, DATA_PARTITION_TRY_TO_LEADER = 0x69, QOS = 0x6A,
        STOP_DATA_PARTITION_REPAIR = 0x6B, RECOVER_DATA_REPLICA_META = 0x6C,
        RECOVER_BACKUP_DATA_REPLICA = 0x6D, RECOVER_BAD_DISK = 0x6E,
        QUERY_BAD_DISK_RECOVER_PROGRESS = 0x6F, CREATE_MULTIPART = 0x70, GET_MULTIPART = 0x71,
        ADD_MULTIPART_PART = 0x72, REMOVE_MULTIPART = 0x73, LIST_MULTIPARTS = 0x74,
        BATCH_DELETE_EXTENT = 0x75, GC_BATCH_DELETE_EXTENT = 0x76, GET_EXPIRED_MULTIPART = 0x77,
        DELETE_BACKUP_DIRECTORIES = 0x80, META_RENEWAL_FORBIDDEN_MIGRATION = 0x83,
        META_UPDATE_EXTENT_KEY_AFTER_MIGRATION = 0x84, DELETE_MIGRATION_EXTENT_KEY = 0x85,
        META_FORBIDDEN_MIGRATION = 0x89, DELETE_LOST_DISK = 0x8A, RELOAD_DISK = 0x8B,
        SET_REPAIRING_STATUS = 0x8C, META_BATCH_DELETE_INODE = 0x90,
        META_BATCH_DELETE_DENTRY = 0x91, META_BATCH_UNLINK_INODE = 0x92,
        META_BATCH_EVICT_INODE = 0x93, META_TX_CREATE = 0xA0, META_TX_CREATE_INODE = 0xA1,
        META_TX_UNLINK_INODE = 0xA2, META_TX_CREATE_DENTRY = 0xA3, TX_COMMIT = 0xA4,
        TX_ROLLBACK = 0xA5, TX_COMMIT_RM = 0xA6, TX_ROLLBACK_RM = 0xA7,
        META_TX_DELETE_DENTRY = 0xA8, META_TX_UPDATE_DENTRY = 0xA9, META_TX_LINK_INODE = 0xAA,
        META_TX_GET = 0xAB, META_GET_UNIQ_ID = 0xAC, META_GET_APPLIED_ID = 0xAD,
        META_UPDATE_INODE_META = 0xAE, RANDOM_WRITE_APPEND = 0xB1, SYNC_RANDOM_WRITE_APPEND = 0xB2,
        RANDOM_WRITE_VER = 0xB3, SYNC_RANDOM_WRITE_VER = 0xB4, SYNC_RANDOM_WRITE_VER_RSP = 0xB5,
        TRY_WRITE_APPEND = 0xB6, SYNC_TRY_WRITE_APPEND = 0xB7, VERSION_OP = 0xB8,
        FLASH_NODE_HEARTBEAT = 0xC1, FLASH_NODE_CACHE_PREPARE = 0xC2, FLASH_NODE_CACHE_READ = 0xC3,
        FLASH_NODE_CACHE_PUT_BLOCK = 0xC4, FLASH_NODE_CACHE_DELETE = 0xC5,
        FLASH_NODE_CACHE_READ_OBJECT = 0xC6, FLASH_NODE_SET_READ_IO_LIMITS = 0xC7,
        FLASH_NODE_SET_WRITE_IO_LIMITS = 0xC8, FLASH_NODE_SCAN = 0xC9,
        FLASH_NODE_TASK_COMMAND = 0xCA, FLASH_SDK_HEARTBEAT = 0xCB,
        FLASH_NODE_BATCH_READ_OBJECT = 0xCC, APPLY_WARMUP_META_TOKEN = 0xCD,
        META_BATCH_OBJ_EXTENTS_ADD = 0xD0, META_CLEAR_INODE_CACHE = 0xD1,
        META_BATCH_SET_XATTR = 0xD2, META_GET_ALL_XATTR = 0xD3, VERSION_OPERATION = 0xD5,
        SPLIT_MARK_DELETE = 0xD6, META_OBJ_EXTENT_ADD = 0xDD, META_OBJ_EXTENTS_LIST = 0xDE,
        META_EXTENTS_EMPTY = 0xDF, PING = 0xFF,
    };
    for (code, number, name) in all {
        assert_eq!(code, Opcode(number), "{name}");
        assert!(Opcode::ALL.contains(&code) && code.name().is_some(), "{name}");
    }
    assert_eq!(Opcode::META_INODE_ACCESS_TIME_GET, Opcode(0xB2));
    assert!(Opcode::ALIASES.contains(&(Opcode(0xB2), "OpMetaInodeAccessTimeGet")));
    assert_eq!(
        (Opcode::READ.name(), &*Opcode::READ.text(), Opcode(0).to_string().as_str()),
        (Some("OpRead"), "Read", "op:0 not found")
    );
    assert!(
        Opcode::META_NODE_HEARTBEAT.is_heartbeat() && Opcode::CREATE_DATA_PARTITION.is_urgent()
    );
    assert!(
        Opcode::LOAD_META_PARTITION.may_be_repeated()
            && Opcode::STREAM_READ.is_read()
            && !Opcode::WRITE.is_read()
    );
}

#[test]
fn results_have_their_numbers_and_names() {
    let all = codes! { ResultCode:
        INIT_RESULT_CODE = 0x00, UPLOAD_PART_CONFLICT_ERR = 0x3D, MISMATCH_STORAGE_CLASS = 0x82,
        LEASE_OCCUPIED_BY_OTHERS = 0x86, LEASE_GENERATION_NOT_MATCH = 0x87,
        WRITE_OP_OF_PROTO_VER_FORBIDDEN = 0x88, LIMITED_IO_ERR = 0xB1, STORE_CLOSED = 0xB2,
        REACH_MAX_EXTENTS_ERR = 0xB3, TINY_RECOVER_ERR = 0xB4, DP_DECOMMISSION_REPAIR_ERR = 0xB5,
        DP_REPAIR_ERR = 0xB6, TRY_OTHER_EXTENT = 0xD7, TX_INODE_INFO_NOT_EXIST_ERR = 0xE0,
        TX_CONFLICT_ERR = 0xE1, TX_DENTRY_INFO_NOT_EXIST_ERR = 0xE2,
        TX_RB_INODE_NOT_EXIST_ERR = 0xE3, TX_RB_DENTRY_NOT_EXIST_ERR = 0xE4,
        TX_INFO_NOT_EXIST_ERR = 0xE5, TX_INTERNAL_ERR = 0xE6, TX_COMMIT_ITEM_ERR = 0xE7,
        TX_ROLLBACK_ITEM_ERR = 0xE8, TX_ROLLBACK_UNKNOWN_RB_TYPE = 0xE9, TX_TIMEOUT_ERR = 0xEA,
        TX_SET_STATE_ERR = 0xEB, TX_COMMIT_ERR = 0xEC, TX_ROLLBACK_ERR = 0xED, NO_SPACE_ERR = 0xEE,
        FORBID_ERR = 0xEF, OK = 0xF0, DIR_QUOTA = 0xF1, CONFLICT_EXTENTS_ERR = 0xF2,
        INTRA_GROUP_NET_ERR = 0xF3, ARG_MISMATCH_ERR = 0xF4, NOT_EXIST_ERR = 0xF5,
        DISK_NO_SPACE_ERR = 0xF6, DISK_ERR = 0xF7, ERR = 0xF8, AGAIN = 0xF9, EXIST_ERR = 0xFA,
        INODE_FULL_ERR = 0xFB, TRY_OTHER_ADDR = 0xFC, NOT_PERM = 0xFD, NOT_EMPTY = 0xFE,
    };
    for (code, number, name) in all {
        assert_eq!(code, ResultCode(number), "{name}");
        assert!(ResultCode::ALL.contains(&code) && code.name().is_some(), "{name}");
    }
    let aliases = [
        ResultCode::TX_UNKNOWN_OP,
        ResultCode::AGAIN_VERSION_LIST,
        ResultCode::READ_REPAIR_EXTENT_AGAIN,
    ];
    assert_eq!(aliases, [ResultCode(0xEE), ResultCode(0xEF), ResultCode(0xEF)]);
    assert!(ResultCode::ALIASES.contains(&(ResultCode(0xEE), "OpTxUnknownOp")));
    assert_eq!((ResultCode::OK.name(), ResultCode::OK.to_string().as_str()), (Some("OpOk"), "Ok"));
    assert_eq!(ResultCode::ERR.text(b"why"), "Err: why");
    assert_eq!(ResultCode::ERR.refusal_text(b"why"), "result code[248],msg[why]");
}
