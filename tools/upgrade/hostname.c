/* Keeps the name of the recording machine out of stored directories: RocksDB writes it into every table file. */
#include <stdio.h>
#include <unistd.h>

int gethostname(char *name, size_t length)
{
    snprintf(name, length, "localhost");
    return 0;
}
