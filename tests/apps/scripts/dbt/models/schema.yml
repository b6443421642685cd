models:
  - name: totals
    description: What each customer has paid
    columns:
      - name: customer
        description: A first name
        data_tests: [unique, not_null]
snapshots:
  - name: history
    relation: ref('orders')
    config: { unique_key: id, strategy: check, check_cols: all }
