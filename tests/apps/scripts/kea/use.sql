TABLE schema_version;
SET @json_supported = isJsonSupported();
INSERT INTO lease4 (address, hwaddr, valid_lifetime, expire, subnet_id, hostname, state, user_context) VALUES
  (167772161, x'0a0b0c0d0e0f', 60, '2030-01-01', 1, 'a', 0, '{"ISC": {"client-classes": ["x", "y"]}}'),
  (167772162, x'010203040506', 60, '2030-01-01', 1, 'b', 0, '{"ISC": {"client-classes": ["x"]}}'),
  (167772163, x'010203040507', 60, '2030-01-01', 2, 'c', 0, NULL);
UPDATE lease4 SET state = 1 WHERE hostname = 'b';
DELETE FROM lease4 WHERE hostname = 'c';
TABLE lease4_stat;
TABLE lease4_stat_by_client_class;
CALL lease4DumpData();
SELECT checkLease4Limits('{"ISC": {"limits": {"subnet": {"id": 1, "address-limit": 1}}}}') AS verdict;

CALL createAuditRevisionDHCP4('2030-01-01', 'all', 'a subnet', 0);
INSERT INTO dhcp4_subnet (subnet_id, subnet_prefix, modification_ts) VALUES (1, '10.0.0.0/8', '2030-01-01');
DELETE FROM dhcp4_subnet;
SELECT object_type, object_id, modification_type, revision_id FROM dhcp4_audit ORDER BY id;
