# An override of linked.yaml.
services:
  web:
    depends_on: [orders]
  orders:
    depends_on: [reports]
