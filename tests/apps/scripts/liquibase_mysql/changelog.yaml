databaseChangeLog:
  - changeSet:
      id: orders
      author: shop
      changes:
        - createTable:
            tableName: customers
            remarks: Who buys
            columns:
              - column: { name: id, type: int, autoIncrement: true, constraints: { primaryKey: true } }
              - column: { name: email, type: varchar(100), constraints: { nullable: false, unique: true } }
        - createTable:
            tableName: orders
            columns:
              - column: { name: id, type: uuid, constraints: { primaryKey: true } }
              - column: { name: customer, type: int, constraints: { foreignKeyName: buyer, references: customers(id) } }
              - column: { name: placed, type: timestamp, defaultValueComputed: now() }
        - insert: { tableName: customers, columns: [column: { name: email, value: ada@example.com }] }
  - changeSet:
      id: totals
      author: shop
      changes:
        - addColumn: { tableName: orders, columns: [column: { name: total, type: "decimal(10,2)", defaultValueNumeric: 0 }] }
        - createIndex: { tableName: orders, indexName: by_total, columns: [column: { name: total, descending: true }] }
        - renameColumn: { tableName: orders, oldColumnName: placed, newColumnName: created, columnDataType: timestamp }
