import os
import sys

# Applications may generate further modules of weir.v1, which this package must not hide.
__path__.extend(os.path.join(entry, "weir", "v1") for entry in sys.path)
