#include "server/base/process/function_name.h"

#include <fcntl.h>
#include <link.h>
#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { LINE_MAX_BYTES = 512 };

/* ---- which file: /proc/self/maps ---- */

/* A line has the form "from-to rights offset device inode   path". */
struct mapping {
    uintptr_t from, to, offset;
    const char *path;
};

static uintptr_t read_hex(const char **at)
{
    uintptr_t value = 0;

    for (;; ++*at) {
        char c = **at;

        if (c >= '0' && c <= '9')
            value = value << 4 | (uintptr_t)(c - '0');
        else if (c >= 'a' && c <= 'f')
            value = value << 4 | (uintptr_t)(c - 'a' + 10);
        else
            return value;
    }
}

static struct mapping read_mapping(const char *line)
{
    struct mapping m = {.path = strchr(line, '/')};

    m.from = read_hex(&line);
    line += *line == '-';
    m.to = read_hex(&line);
    line += strlen(line) < 6 ? 0 : 6; /* " r-xp " */
    m.offset = read_hex(&line);
    return m;
}

/* Reads the next line without its line end. Lines that are too long are cut. Returns false if there is
 * none. */
static bool read_line(int fd, char line[LINE_MAX_BYTES])
{
    size_t len = 0;
    char c;

    while (read(fd, &c, 1) == 1 && c != '\n') {
        if (len < LINE_MAX_BYTES - 1)
            line[len++] = c;
    }
    line[len] = '\0';
    return len > 0;
}

/* Finds the file that is mapped at this address. m->path points into `line`. */
static bool find_mapping(uintptr_t address, char line[LINE_MAX_BYTES], struct mapping *m)
{
    int fd = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
    bool found = false;

    while (!found && fd >= 0 && read_line(fd, line)) {
        *m = read_mapping(line);
        found = address >= m->from && address < m->to && m->path != NULL;
    }
    if (fd >= 0)
        close(fd);
    return found;
}

/* ---- which function: the symbol table of the file ---- */

struct elf {
    const uint8_t *data;
    size_t len;
};

/* Returns NULL if the file is too short. */
static const void *part(const struct elf *elf, size_t at, size_t len)
{
    return at <= elf->len && len <= elf->len - at ? elf->data + at : NULL;
}

/* Converts an offset in the file to the address that the linker has chosen. */
static uintptr_t linked_at(const struct elf *elf, const ElfW(Ehdr) * head, uintptr_t offset)
{
    const ElfW(Phdr) *p = part(elf, head->e_phoff, (size_t)head->e_phnum * sizeof *p);

    for (unsigned i = 0; p != NULL && i < head->e_phnum; i++) {
        if (p[i].p_type == PT_LOAD && offset >= p[i].p_offset && offset - p[i].p_offset < p[i].p_filesz)
            return offset - p[i].p_offset + p[i].p_vaddr;
    }
    return offset;
}

static const ElfW(Shdr) * find_symbols(const struct elf *elf, const ElfW(Ehdr) * head)
{
    const ElfW(Shdr) *s = part(elf, head->e_shoff, (size_t)head->e_shnum * sizeof *s), *found = NULL;

    for (unsigned i = 0; s != NULL && i < head->e_shnum; i++) {
        if (s[i].sh_link < head->e_shnum &&
            (s[i].sh_type == SHT_SYMTAB || (s[i].sh_type == SHT_DYNSYM && found == NULL)))
            found = &s[i];
    }
    return found;
}

static void find_function(const struct elf *elf, const ElfW(Ehdr) * head, struct function_name *name)
{
    const ElfW(Shdr) *table = find_symbols(elf, head), *texts;
    const ElfW(Sym) * symbols;
    const char *text;

    if (table == NULL || (symbols = part(elf, table->sh_offset, table->sh_size)) == NULL)
        return;
    texts = (const ElfW(Shdr) *)part(elf, head->e_shoff, 0) + table->sh_link;
    if (part(elf, texts->sh_offset, texts->sh_size) == NULL)
        return;
    text = (const char *)elf->data + texts->sh_offset;
    for (size_t i = 0; i < table->sh_size / sizeof *symbols; i++) {
        const ElfW(Sym) *s = &symbols[i];

        if ((s->st_info & 15) != STT_FUNC || name->in_file < s->st_value ||
            name->in_file - s->st_value >= s->st_size || s->st_name >= texts->sh_size)
            continue;
        strncpy(name->function, text + s->st_name, sizeof name->function - 1);
        name->distance = name->in_file - s->st_value;
        return;
    }
}

static void read_file(const char *path, struct function_name *name)
{
    /* After an upgrade, the path of the program may contain a different program, or none. */
    int fd = strcmp(name->file, "corrald") == 0 ? open("/proc/self/exe", O_RDONLY | O_CLOEXEC)
                                                : open(path, O_RDONLY | O_CLOEXEC);
    const ElfW(Ehdr) * head;
    struct stat stat;
    struct elf elf;
    void *data;

    if (fd < 0)
        return;
    data =
        fstat(fd, &stat) == 0 ? mmap(NULL, (size_t)stat.st_size, PROT_READ, MAP_PRIVATE, fd, 0) : MAP_FAILED;
    close(fd);
    if (data == MAP_FAILED)
        return;
    elf = (struct elf){data, (size_t)stat.st_size};
    if ((head = part(&elf, 0, sizeof *head)) != NULL && memcmp(head->e_ident, ELFMAG, SELFMAG) == 0) {
        name->in_file = linked_at(&elf, head, name->in_file);
        find_function(&elf, head, name);
    }
    munmap(data, elf.len);
}

void function_name_find(uintptr_t address, struct function_name *name)
{
    char line[LINE_MAX_BYTES];
    struct mapping m;

    *name = (struct function_name){.file = "?", .in_file = address};
    if (!find_mapping(address, line, &m))
        return;
    name->in_file = address - m.from + m.offset;
    strncpy(name->file, strrchr(m.path, '/') + 1, sizeof name->file - 1);
    read_file(m.path, name);
}
