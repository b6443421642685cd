-- IP addresses, networks and hardware addresses.
SELECT a::inet, a::inet::text, host(a::inet), family(a::inet) FROM unnest('{10.1.2.3,10.1.2.3/8,10.1/16,010.1.1.1,::,::1/64,::1.2.3.4,::FFFF:1.2.3.4,1:0:0:2:0:0:0:3,1:0:2:3:4:5:6:7}'::text[]) a;
: a inet | a text | host text | family integer
| 10.1.2.3 | 10.1.2.3/32 | 10.1.2.3 | 4
| 10.1.2.3/8 | 10.1.2.3/8 | 10.1.2.3 | 4
| 10.1.0.0/16 | 10.1.0.0/16 | 10.1.0.0 | 4
| 10.1.1.1 | 10.1.1.1/32 | 10.1.1.1 | 4
| :: | ::/128 | :: | 6
| ::1/64 | ::1/64 | ::1 | 6
| ::1.2.3.4 | ::1.2.3.4/128 | ::1.2.3.4 | 6
| ::ffff:1.2.3.4 | ::ffff:1.2.3.4/128 | ::ffff:1.2.3.4 | 6
| 1:0:0:2::3 | 1:0:0:2::3/128 | 1:0:0:2::3 | 6
| 1:0:2:3:4:5:6:7 | 1:0:2:3:4:5:6:7/128 | 1:0:2:3:4:5:6:7 | 6
SELECT a::cidr, abbrev(a::cidr) FROM unnest('{10,128.1,130,192.168,224,240,10.1.2,0/0,10.128/9,0x0a1,::/0,2001:db8::/32,2001:db8::/64,fe80::/10,::1,1::2:0/112,::ffff:1.2.3.0/120}'::text[]) a;
: a cidr | abbrev text
| 10.0.0.0/8 | 10/8
| 128.1.0.0/16 | 128.1/16
| 130.0.0.0/16 | 130.0/16
| 192.168.0.0/24 | 192.168.0/24
| 224.0.0.0/4 | 224/4
| 240.0.0.0/32 | 240.0.0.0/32
| 10.1.2.0/24 | 10.1.2/24
| 0.0.0.0/0 | 0/0
| 10.128.0.0/9 | 10.128/9
| 10.16.0.0/16 | 10.16/16
| ::/0 | ::/0
| 2001:db8::/32 | 2001:db8/32
| 2001:db8::/64 | 2001:db8::/64
| fe80::/10 | fe80::/10
| ::1/128 | ::1/128
| 1::2:0/112 | 1::2/112
| ::ffff:1.2.3.0/120 | ::ffff:1.2.3/120
SELECT '10.1'::inet;
! 22P02
SELECT '10.1.2.256'::inet;
! 22P02
SELECT '10.1.2.3/33'::inet;
! 22P02
SELECT ' 10.1.2.3'::inet;
! 22P02
SELECT '10.1.2.3/8'::cidr;
! 22P02
SELECT '1::2::3'::inet;
! 22P02
CREATE TABLE hosts (ip inet PRIMARY KEY, net cidr DEFAULT '10/8', others inet[], mac macaddr UNIQUE, CHECK (ip <> '0.0.0.0'));
= CREATE TABLE
INSERT INTO hosts (ip) VALUES ('9.0.0.1'), ('10.0.0.9/8'), ('10.0.0.1'), ('10.0.0.200/24'), ('100.0.0.1'), ('::2/127');
= INSERT 0 6
INSERT INTO hosts VALUES ('10.0.0.2', inet '10.9.9.9/16', '{::1,1.1.1.1/8}', 'AABB.CCDD.EEFF') RETURNING *, to_json(hosts);
: ip inet | net cidr | others inet[] | mac macaddr | to_json json
| 10.0.0.2 | 10.9.0.0/16 | {::1,1.1.1.1/8} | aa:bb:cc:dd:ee:ff | {"ip":"10.0.0.2","net":"10.9.0.0/16","others":["::1","1.1.1.1/8"],"mac":"aa:bb:cc:dd:ee:ff"}
= INSERT 0 1
INSERT INTO hosts (ip) VALUES ('10.0.0.1/32');
! 23505
INSERT INTO hosts (ip) VALUES ('0.0.0.0');
! 23514
SELECT ip, network(ip), broadcast(ip), netmask(ip), hostmask(ip), masklen(ip), ~ip, ip + 300 FROM hosts ORDER BY ip;
: ip inet | network cidr | broadcast inet | netmask inet | hostmask inet | masklen integer | ?column? inet | ?column? inet
| 9.0.0.1 | 9.0.0.1/32 | 9.0.0.1 | 255.255.255.255 | 0.0.0.0 | 32 | 246.255.255.254 | 9.0.1.45
| 10.0.0.9/8 | 10.0.0.0/8 | 10.255.255.255/8 | 255.0.0.0 | 0.255.255.255 | 8 | 245.255.255.246/8 | 10.0.1.53/8
| 10.0.0.200/24 | 10.0.0.0/24 | 10.0.0.255/24 | 255.255.255.0 | 0.0.0.255 | 24 | 245.255.255.55/24 | 10.0.1.244/24
| 10.0.0.1 | 10.0.0.1/32 | 10.0.0.1 | 255.255.255.255 | 0.0.0.0 | 32 | 245.255.255.254 | 10.0.1.45
| 10.0.0.2 | 10.0.0.2/32 | 10.0.0.2 | 255.255.255.255 | 0.0.0.0 | 32 | 245.255.255.253 | 10.0.1.46
| 100.0.0.1 | 100.0.0.1/32 | 100.0.0.1 | 255.255.255.255 | 0.0.0.0 | 32 | 155.255.255.254 | 100.0.1.45
| ::2/127 | ::2/127 | ::3/127 | ffff:ffff:ffff:ffff:ffff:ffff:ffff:fffe | ::1 | 127 | ffff:ffff:ffff:ffff:ffff:ffff:ffff:fffd/127 | ::12e/127
SELECT ip, ip << net, ip <<= net, net >> ip, net >>= ip, ip && '10.0.0.0/28', ip = net FROM hosts;
: ip inet | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean | ?column? boolean
| 9.0.0.1 | f | f | f | f | f | f
| 10.0.0.9/8 | f | t | f | t | t | f
| 10.0.0.1 | t | t | t | t | t | f
| 10.0.0.200/24 | t | t | t | t | t | f
| 100.0.0.1 | f | f | f | f | f | f
| ::2/127 | f | f | f | f | f | f
| 10.0.0.2 | f | f | f | f | t | f
SELECT ip FROM hosts WHERE ip > '9.9.9.9' AND ip < '11.0.0.0' ORDER BY ip DESC;
: ip inet
| 10.0.0.2
| 10.0.0.1
| 10.0.0.200/24
| 10.0.0.9/8
@ ["10.0.0.1"]
SELECT ip FROM hosts WHERE ip IN ($1, '9.0.0.1');
: ip inet
| 9.0.0.1
| 10.0.0.1
SELECT ip FROM hosts WHERE ip <<= ANY ('{9.0.0.0/8,100.0.0.0/8}');
: ip inet
| 9.0.0.1
| 100.0.0.1
SELECT min(ip), max(net), count(DISTINCT net) FROM hosts;
: min inet | max inet | count bigint
| 9.0.0.1 | 10.9.0.0/16 | 2
SELECT inet '10.0.1.5' - inet '10.0.0.0', inet '10.0.1.5/8' & '0.0.255.0', inet '::1' | '1::', inet_merge('10.0.1.5', '10.0.6.0/24'), set_masklen(cidr '10.1.2', 12), set_masklen(inet '10.1.2.3/8', -1);
: ?column? bigint | ?column? inet | ?column? inet | inet_merge cidr | set_masklen cidr | set_masklen inet
| 261 | 0.0.1.0 | 1::1 | 10.0.0.0/21 | 10.0.0.0/12 | 10.1.2.3
SELECT inet '255.255.255.255' + 1;
! 22003
SELECT inet '1::' - inet '::';
! 22003
SELECT inet '::1' & '1.1.1.1';
! 22023
SELECT ip LIKE '1%' FROM hosts;
! 42883
SELECT a::macaddr, a::macaddr::macaddr8 FROM unnest('{0a:1b:2c:3d:4e:5f,a-b-c-d-e-f,0a1b2c:3d4e5f,0a1b-2c3d-4e5f,0A1B2C3D4E5F}'::text[]) a;
: a macaddr | a macaddr8
| 0a:1b:2c:3d:4e:5f | 0a:1b:2c:ff:fe:3d:4e:5f
| 0a:0b:0c:0d:0e:0f | 0a:0b:0c:ff:fe:0d:0e:0f
| 0a:1b:2c:3d:4e:5f | 0a:1b:2c:ff:fe:3d:4e:5f
| 0a:1b:2c:3d:4e:5f | 0a:1b:2c:ff:fe:3d:4e:5f
| 0a:1b:2c:3d:4e:5f | 0a:1b:2c:ff:fe:3d:4e:5f
SELECT trunc(mac), ~mac, mac & '0f0f0f0f0f0f', mac | '111111111111', macaddr8_set7bit('0000.0000.0000.0001') FROM hosts WHERE mac = 'aa:bb:cc:dd:ee:ff';
: trunc macaddr | ?column? macaddr | ?column? macaddr | ?column? macaddr | macaddr8_set7bit macaddr8
| aa:bb:cc:00:00:00 | 55:44:33:22:11:00 | 0a:0b:0c:0d:0e:0f | bb:bb:dd:dd:ff:ff | 02:00:00:00:00:00:00:01
SELECT '0a1b:2c3d:4e5f'::macaddr;
! 22P02
SELECT '01:02-03:04:05:06:07:08'::macaddr8;
! 22P02
SELECT '0102030405060708'::macaddr8::macaddr;
! 22003
